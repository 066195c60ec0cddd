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

    summary: "Entries in figures", "条目统计";
    on_server: "on the server", "在服务器上";
    by_person: "Entries by user or token", "按用户或令牌统计的条目";
    by_place: "Entries by their place in this report", "按在本报告中的位置统计的条目";
    other_tables: "Other tables", "其他表格";
    by_cluster: "Entries by cluster", "按集群统计的条目";
    not_signed_in: "not signed in", "未登录";
    routine: "Routine", "日常条目";
    routine_about: "These events are only counted. The bundle contains each of them.", "这些事件只计数，归档包内全部包含。";
    scheduled_snapshot: "Scheduled snapshot taken", "按计划创建快照";
    times: "How often", "次数";

    exceptions: "Recoveries, forced actions and emergency access", "恢复、强制操作与紧急访问";
    more_exceptions: "More recoveries, forced actions and emergency access", "其余的恢复、强制操作与紧急访问";
    recoveries: "Recoveries", "恢复";
    forced_actions: "Forced actions", "强制操作";
    emergency_actions: "Emergency access", "紧急访问";
    no_recovery: "There was no recovery.", "没有恢复操作。";
    nothing_forced: "No action was forced.", "没有强制操作。";
    no_emergency: "Nobody used emergency access.", "无人使用紧急访问。";
    filter_hides_exceptions: "Only those that match the filter are listed. There may be others.",
        "只列出符合筛选条件的项目，可能还有其他项目。";
    filter_hides_sign_ins: "Emergency sign-ins are only in the report of all clusters.",
        "紧急访问登录只列在全部集群的报告中。";
    replaced_by_snapshot: "A snapshot replaced all data. Later writes are lost.", "全部数据已被快照替换，其后的写入已丢失。";
    rebuilt_from_survivor: "The cluster was rebuilt from the data of one member.", "集群已用一个成员的数据重建。";
    returned_to_former_data: "The cluster returned to its data from before a recovery.", "集群已回到恢复之前的数据。";
    before_replacing: "It ended before the step that replaces data.", "在替换数据的步骤之前已结束。";
    may_be_replaced: "It is not complete. Data may have been replaced.", "未完成，数据可能已被替换。";
    was_forced: "Forced, without regard to the safety checks.", "强制执行，未顾及安全检查。";
    accepted: "Overrides the warning that the cluster has another identity or history.", "忽略了集群身份或历史不同的警告。";
    by_emergency_access: "Emergency access was used for this job.", "此任务使用了紧急访问。";

    jobs: "Jobs", "任务";
    jobs_about: "One row for each plan, maintenance or single change, with all its steps. Appendix C counts \
        the successful snapshots of schedules.",
        "每个计划、维护或单项变更连同其全部步骤占一行。按计划成功创建的快照在附录 C 中计数。";
    none_matches: "None matches the filter of this report.", "没有符合本报告筛选条件的项目。";
    no_jobs: "There was no job.", "没有任务。";
    when: "Time (UTC)", "时间（UTC）";
    job: "Job, and what changed", "任务与变更内容";
    untitled: "Plan or maintenance", "计划或维护";
    requested_by: "Requested by, and why", "申请人与原因";
    approved_by: "Approved by", "批准人";
    outcome: "Result", "结果";
    no_reason: "No reason given", "未填写原因";
    not_required: "Not required", "无需批准";
    nobody: "Nobody", "无";
    not_in_report: "Not in this report", "不在本报告内";
    not_started: "Not started", "未开始";
    unfinished: "Not finished", "未结束";
    paused: "Paused", "已暂停";
    unknown: "Unknown", "结果未知";
    succeeded: "Succeeded", "成功";
    failed: "Failed", "失败";
    stopped: "Stopped", "已中止";
    cancelled: "Cancelled", "已取消";
    denied: "Denied", "被否决";
    expired: "Expired", "已失效";
    not_granted: "Not granted", "未获准";
    ended_by_force: "Ended by force", "强制结束";
    no_quorum: "No quorum", "没有法定多数";
    tolerates_none: "No failure tolerated", "不能容忍故障";
    tolerates_one: "Tolerates 1 failure", "可容忍 1 个故障";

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
    administration_about: "Downloaded snapshots, settings, signing keys, retention, erasure, and failures of routine work.",
        "快照下载、设置、签名密钥、保留、清除与日常工作的失败。";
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
        report. Save it as keys.txt in the folder that contains the file of step 2.",
        "向 Quorate 的运维人员索取审计日志的公钥，不要从本报告中复制。将其保存为 keys.txt，放在第 2 步的文件所在的文件夹中。";
    run_check: "Open a terminal in this folder, and check the bundle. The check passed if the last line \
        begins with “proved”.",
        "在该文件夹中打开终端并核验归档包。如果最后一行以“proved”开头，则核验通过。";
    run_package_check: "Open a terminal in this folder, and check the ZIP file with this report and its bundle. \
        If your file has another name, use that. The check passed if the last line begins with “proved”.",
        "在该文件夹中打开终端，核验包含本报告及其归档包的 ZIP 文件。如果文件名不同，请使用实际名称。如果最后一行以“proved”开头，则核验通过。";
    unpack_and_compare: "If you read a printed copy, check that it names this bundle. Unpack the ZIP file. The \
        command in the first line must print the second line.",
        "如果阅读的是打印件，请核对它与该归档包是否对应。解压 ZIP 文件后，第一行的命令必须输出第二行的内容。";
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

            /// The patterns of all sentences, for the test that the fonts cover them.
            #[cfg(test)]
            pub fn patterns(self) -> Vec<&'static str> {
                vec![$(self.pick($english, $chinese)),*]
            }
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
    outside(count: u64):
        "Entries outside the period or the filter that complete a row: {count}. The bundle does not contain them.",
        "有 {count} 条条目在时间范围或筛选条件之外，用于补全表中的行；归档包内不含。";
    unlisted(count: u64):
        "Appendix C counts routine entries, such as sign-ins and scheduled snapshots ({count}).",
        "登录、按计划创建的快照等日常条目（{count} 条）在附录 C 中计数。";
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
    entry_number(seq: u64): "entry {seq}", "第 {seq} 条";
    appendix(letter: &str, title: &str): "Appendix {letter}: {title}", "附录 {letter}：{title}";
    on_next_page(count: usize): "The list continues on the next page, with {count} more.", "另有 {count} 项见下一页。";
    partly_outside(count: u64): "Its entries outside the period or the filter: {count}.",
        "其中 {count} 条条目在时间范围或筛选条件之外。";
    source(source: &str): "Source: {source}.", "来源：{source}。";
    loss(loss: &str): "Data loss (estimated): {loss}.", "申请时估计的损失：{loss}。";
    undone(time: &str): "Undone at {time}.", "已于 {time} 撤销。";
    overridden(checks: &str): "Forced, although the checks refused it: {checks}.", "检查未通过，仍强制执行：{checks}。";
    members_left(names: &str): "Removed {names}.", "移除 {names}。";
    members_joined(names: &str, role: &str): "Added {names} as {role}.", "添加 {names}，角色为{role}。";
    members_recreated(names: &str): "Recreated {names} with the same name and role.", "重建 {names}，名称和角色不变。";
    members_became(names: &str, role: &str): "Changed {names} to {role}.", "{names} 变为{role}。";
    voters(now: usize, before: usize): "Voters: {now} (before: {before}).", "投票成员：{now} 个（之前：{before} 个）。";
    now_and_before(now: &str, before: &str): "{now} (before: {before}).", "{now}（之前：{before}）。";
    tolerates_many(count: u64): "Tolerates {count} failures", "可容忍 {count} 个故障";
    leader_moved(old: &str, new: &str): "Leadership moved from {old} to {new}.", "领导权从 {old} 移至 {new}。";
    leader_is(name: &str): "The leader is now {name}.", "现在的领导者是 {name}。";
    rebooted(names: &str): "Rebooted {names}.", "已重启 {names} 的主机。";
    restarted(names: &str): "Restarted {names}.", "已重启 {names}。";
    and_more(names: &str, count: usize): "{names} and {count} more", "{names} 及另外 {count} 个";
    more_clusters(count: usize): "More clusters or groups that changed: {count}.", "另有 {count} 个集群或组发生变更。";
    earlier_remarks(count: usize): "Earlier pauses, failures and other events: {count}.", "之前的暂停、失败及其他事件：{count} 项。";
}

impl Words {
    /// The first names in alphabetical order, and the number of the others.
    pub fn list<T: AsRef<str>>(self, names: impl IntoIterator<Item = T>) -> String {
        const MAX_NAMES: usize = 7;
        let mut names: Vec<String> = names
            .into_iter()
            .map(|name| name.as_ref().to_owned())
            .collect();
        names.sort();
        match names.split_off(names.len().min(MAX_NAMES)).len() {
            0 => names.join(", "),
            more => self.and_more(&names.join(", "), more),
        }
    }

    /// `failures` is negative if voters are missing for a quorum.
    pub fn tolerance(self, failures: i64) -> String {
        match u64::try_from(failures) {
            Err(_) => self.no_quorum().to_owned(),
            Ok(0) => self.tolerates_none().to_owned(),
            Ok(1) => self.tolerates_one().to_owned(),
            Ok(count) => self.tolerates_many(count),
        }
    }

    /// The sentence under the title.
    pub fn scope(self, shown: u64, size: u64) -> String {
        if shown == size {
            self.whole_log(size)
        } else {
            self.part_of_log(shown, size)
        }
    }
}
