//! The labels and sentences of a report in its languages, and the format of numbers.
//! The content of entries is never translated.

/// The language of the report's own text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Language {
    #[default]
    English,
    Chinese,
}

impl Language {
    pub const ALL: [Self; 2] = [Self::English, Self::Chinese];

    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::English => "en",
            Self::Chinese => "zh",
        }
    }

    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|language| language.as_str() == text)
    }

    /// The RFC 5646 language tag.
    pub const fn tag(self) -> &'static str {
        match self {
            Self::English => "en",
            Self::Chinese => "zh-Hans",
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Words(pub Language);

macro_rules! labels {
    ($($name:ident: $english:literal, $chinese:literal;)*) => {
        impl Words {
            $(
                pub const fn $name(self) -> &'static str {
                    self.pick($english, $chinese)
                }
            )*

            /// All labels, for the test that the fonts cover them.
            #[cfg(test)]
            pub fn labels(self) -> Vec<&'static str> {
                vec![$(self.$name()),*]
            }
        }
    };
}

labels! {
    title: "Audit report", "审计报告";
    contents: "Contents", "目录";
    clusters: "Clusters", "集群";
    period: "Period", "时间范围";
    filter: "Filter", "筛选条件";
    no_filter: "None. All entries are included.", "无，包含全部条目。";
    made_by: "Made by", "生成者";
    log: "Audit log", "审计日志";
    none: "None", "无";
    others: "all others", "其余";

    completeness: "Is this report complete?", "本报告是否完整？";
    complete: "Entries", "条目";
    deleted: "Deleted", "已删除";
    verified: "Verification", "核验";
    copies: "Copies", "副本";
    tables: "Tables", "表格";
    no_copies: "No signed checkpoint is stored outside Quorate. Without one, removed entries at the end of \
        the log cannot be detected.",
        "没有任何已签名的检查点存放在 Quorate 之外。没有它，就无法证明日志末尾没有条目被截去。";
    without_cluster: "Entries without a cluster, such as sign-ins, do not match a filter by cluster.",
        "不涉及集群的条目（如登录）不符合按集群筛选的条件。";

    summary: "Summary", "概要";
    by_person: "Entries by user or token", "按用户或令牌统计的条目";
    by_outcome: "Results", "结果";
    by_cluster: "Entries by cluster", "按集群统计的条目";
    not_signed_in: "not signed in", "未登录";
    no_outcome: "No result recorded", "未记录结果";

    changes: "Changes to clusters", "集群变更";
    changes_about: "The change column shows the state of the cluster before and after each change.",
        "“变更内容”一栏列出每项变更前后的集群状态。";
    no_changes: "No cluster was changed.", "没有集群变更。";
    nothing_approved: "No change in this report was approved by a second person.",
        "本报告中没有任何变更经过第二人批准。";
    when: "Time (UTC)", "时间（UTC）";
    change: "Change", "变更内容";
    requested_by: "Requested by", "申请人";
    approved_by: "Approved by", "批准人";
    why: "Reason, ticket", "原因与工单";
    outcome: "Result", "结果";
    no_reason: "No reason given", "未填写原因";
    nobody: "Nobody", "无";
    same: "Members, leader and fault tolerance stayed the same.", "成员、领导者与容错均无变化。";
    unseen: "The state before or after the change is unknown.", "变更前或变更后的状态未知。";
    role_label: "Role", "角色";
    voters: "Voters", "投票成员";
    leader: "Leader", "领导者";
    tolerates: "Tolerated failures", "可容忍故障数";
    outside_one: "This entry does not match the filter, so the bundle does not contain it.",
        "该条目不符合筛选条件，不在归档包内。";

    approvals: "Approvals", "批准";
    approvals_about: "Who approved the changes above, when and why.", "上述变更由谁、何时、因何批准。";
    access: "Changes to access", "访问权限变更";
    access_about: "Accounts, roles, tokens, passwords, passkeys, sign-in links and ended sessions.",
        "账户、角色、令牌、密码、通行密钥、登录链接与被结束的会话。";
    no_access: "No access was changed.", "没有访问权限变更。";
    refusals: "Refused requests", "被拒绝的请求";
    refusals_about: "Quorate did not carry out these requests.", "Quorate 没有执行这些请求。";
    no_refusals: "No request was refused.", "没有被拒绝的请求。";
    sign_ins: "Failed sign-ins", "登录失败";
    no_sign_ins: "No sign-in failed.", "没有登录失败。";
    administration: "Other administration", "其他管理操作";
    administration_about: "Manual states of members, downloaded snapshots, signing keys, retention and erasure.",
        "成员的手动状态、快照下载、签名密钥、保留与清除。";
    no_administration: "None.", "无。";
    who: "User", "用户";
    what: "Event", "事件";
    from: "Address", "地址";
    reason: "Reason", "原因";

    verification: "How to check this report", "如何核验本报告";
    about_bundle: "This report is for reading. The proof is the bundle: a file with the original entries and \
        their signatures. You can check it on any computer, without access to Quorate and without a network.",
        "本报告供阅读。真正的凭据是归档包，其中包含原始条目及其签名。可以在任何计算机上核验，无需访问 Quorate，也无需网络。";
    get_key: "Ask the operator of Quorate for the public key of the audit log. Do not copy it from this \
        report. Save it as keys.txt in the folder that contains the bundle.",
        "向 Quorate 的运维人员索取审计日志的公钥，不要从本报告中复制。将其保存为 keys.txt，放在归档包所在的文件夹中。";
    run_check: "Open a terminal in this folder, and check the bundle. The check passed if the last line \
        begins with “proved”.",
        "在该文件夹中打开终端并核验归档包。如果最后一行以“proved”开头，则核验通过。";
    compare: "Check that this report belongs to this bundle. The command in the first line must print the \
        second line.",
        "核对本报告与该归档包是否对应。第一行的命令必须输出第二行的内容。";
    proves: "What the check proves", "核验能证明什么";
    proves_whole: "The bundle contains all entries up to the last one in this report: complete, in order and \
        unchanged.",
        "归档包包含截至本报告最后一条的全部条目：完整、有序、未经更改。";
    proves_part: "The entries in the bundle are part of the audit log, and they are unchanged. To prove that no \
        other entry matches the filter, check a bundle of the whole log.",
        "归档包内的条目属于该审计日志，且未经更改。要证明没有其他条目符合筛选条件，请核验整个日志的归档包。";
    proves_not: "Someone who controls both the server of Quorate and its signing key could have written a \
        different log. To rule this out, add a checkpoint that was stored elsewhere: --checkpoint FILE.",
        "同时控制 Quorate 服务器与签名密钥的人可能写出另一份日志。要排除这种可能，请加上保存在别处的检查点：--checkpoint FILE。";
    details: "Technical details", "技术细节";
    checkpoint: "Signed checkpoint: name of the log, number of entries, root hash, signature",
        "已签名的检查点：日志名称、条目数、根哈希、签名";
    public_keys: "Public keys that signed the log", "日志的签名公钥";
    again: "An administrator can create the same bundle again:", "管理员可以重新生成相同的归档包：";

    person: "user or token", "用户或令牌";
    cluster: "cluster", "集群";
    kinds: "kinds", "类型";
    text: "text", "文本";
    change_id: "change", "变更";
}

impl Words {
    pub const fn pick(self, english: &'static str, chinese: &'static str) -> &'static str {
        match self.0 {
            Language::English => english,
            Language::Chinese => chinese,
        }
    }
}

pub use quorate_model::figures::grouped as number;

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
