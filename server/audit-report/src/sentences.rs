//! The sentences of a report that contain figures or names, in its languages.

use crate::words::{Language, Words, number};

/// A value as it appears in a sentence.
trait Shown {
    fn shown(&self) -> String;
}

impl Shown for str {
    fn shown(&self) -> String {
        self.to_owned()
    }
}

/// Pages and members.
impl Shown for usize {
    fn shown(&self) -> String {
        self.to_string()
    }
}

/// Entries, and everything that is counted by them.
impl Shown for u64 {
    fn shown(&self) -> String {
        number(*self)
    }
}

macro_rules! sentences {
    ($(
        $(#[$doc:meta])*
        $name:ident($($value:ident: $kind:ty),*): $english:literal, $chinese:literal;
    )*) => {
        impl Words {
            $(
                $(#[$doc])*
                pub fn $name(self, $($value: $kind),*) -> String {
                    $(let $value = $value.shown();)*
                    match self.0 {
                        Language::English => format!($english),
                        Language::Chinese => format!($chinese),
                    }
                }
            )*
        }
    };
}

sentences! {
    title_of(origin: &str): "Audit report of {origin}", "审计报告：{origin}";
    footer(origin: &str, size: u64): "Audit report of {origin}, up to entry {size}",
        "审计报告：{origin}，截至第 {size} 条";
    /// For a table that began on an earlier page.
    continued(title: &str): "{title}, continued", "{title}（续）";
    page_of(page: usize, pages: usize): "Page {page} of {pages}", "第 {page} 页，共 {pages} 页";
    whole_log(size: u64): "This report covers all {size} entries of the audit log.",
        "本报告涵盖审计日志的全部 {size} 条条目。";
    part_of_log(shown: u64, size: u64):
        "This report covers {shown} of the {size} entries of the audit log: those that match the filter.",
        "本报告涵盖审计日志 {size} 条条目中符合筛选条件的 {shown} 条。";
    /// For a log whose first entries were removed.
    rest_of_log(first: u64, size: u64):
        "This report covers all remaining entries of the audit log: {first} to {size}.",
        "本报告涵盖审计日志现存的全部条目：第 {first} 条到第 {size} 条。";
    time_from_to(first: &str, last: &str): "{first} to {last}", "{first} 至 {last}";
    since_time(time: &str): "from {time}", "自 {time} 起";
    before_time(time: &str): "before {time}", "{time} 之前";
    named(name: &str, value: &str): "{name}: {value}", "{name}：{value}";
    all_are_here(first: u64, size: u64):
        "Complete. Quorate read entries {first} to {size} in order, and none is missing.",
        "完整。Quorate 按顺序读取了第 {first} 条到第 {size} 条，没有缺失。";
    incomplete_before(entry: u64):
        "Not complete. Entry {entry} records that earlier entries are missing or were replaced.",
        "不完整。第 {entry} 条记录了其之前有条目缺失或被替换。";
    left_out(left_out: u64):
        "Not in this report, because they do not match the filter: {left_out}.",
        "因不符合筛选条件而不在本报告内：{left_out} 条。";
    after_it(size: u64): "Entries after entry {size} are newer than this report.",
        "第 {size} 条之后的条目晚于本报告。";
    /// For entries that retention removed from the start of the log.
    removed(upto: u64):
        "The retention rules deleted entries 1 to {upto}. Their hashes remain and prove the position of all \
         later entries.",
        "保留规则已删除第 1 条到第 {upto} 条。其哈希值仍然保留，用于证明其后所有条目的位置。";
    verified_at(time: &str):
        "The entries match the checkpoint that Quorate signed at {time}.",
        "条目与 Quorate 于 {time} 签名的检查点一致。";
    copy(name: &str, entries: u64, day: &str): "{name} (up to entry {entries}, {day})",
        "{name}（截至第 {entries} 条，{day}）";
    copied(copies: &str): "Signed checkpoints are also stored outside Quorate: {copies}.",
        "已签名的检查点也存放在 Quorate 之外：{copies}。";
    /// For outcomes that are shown with a change although the filter does not match them.
    outside(count: u64):
        "Results that do not match the filter: {count}. The table shows them next to their changes, but the \
         bundle does not contain them.",
        "有 {count} 条结果不符合筛选条件：表中随其变更列出，但归档包内不含。";
    /// For entries that the tables omit.
    unlisted(count: u64):
        "Not listed: successful sign-ins, exports, starts of Quorate and other routine entries ({count}). The \
         bundle contains them.",
        "未列出：成功登录、导出、Quorate 启动及其他日常条目（{count} 条）；归档包内包含。";
    /// For a table that does not have all rows.
    capped(title: &str, shown: u64, total: u64):
        "{title}: the table shows the first {shown} of {total}. The bundle contains all.",
        "{title}：表中列出 {total} 项中的前 {shown} 项，归档包内全部包含。";
    cut(count: u64):
        "Shortened texts, which end in “…”: {count}. The bundle contains the full texts.",
        "有 {count} 处长文本被截短，以“…”结尾；归档包内为全文。";
    uncovered(count: u64):
        "Characters that the fonts of this document do not contain are shown by their code points, such as \
         \\u{{1f600}}: {count}.",
        "有 {count} 个字符不在本文件的字体之内，以码位显示，如 \\u{{1f600}}。";
    /// For an outcome whose change began before these entries.
    began_before(intent: u64): "Requested in entry {intent}, which is not part of this report.",
        "申请见第 {intent} 条，不在本报告内。";
    entry_number(seq: u64): "entry {seq}", "第 {seq} 条";
    changed(name: &str, before: &str, after: &str): "{name}: from {before} to {after}",
        "{name}：从{before}变为{after}";
    added(name: &str, role: &str): "{name}: added as {role}", "{name}：加入，角色为{role}";
    removed_from(name: &str, role: &str): "{name}: removed, was {role}", "{name}：移除，原为{role}";
    more_members(count: usize): "and {count} more members", "另有 {count} 个成员";
}

impl Words {
    /// The sentence under the title.
    pub fn scope(self, shown: u64, size: u64) -> String {
        if shown == size {
            self.whole_log(size)
        } else {
            self.part_of_log(shown, size)
        }
    }
}
