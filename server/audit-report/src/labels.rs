//! Labels for the recorded values of entries.

use quorate_model::{
    AuthMethod,
    audit::{EntryKind, Outcome},
};

use crate::words::{Language, Words};

impl Words {
    pub const fn kind(self, kind: EntryKind) -> &'static str {
        match kind {
            EntryKind::Intent => self.pick("intents", "意图"),
            EntryKind::Outcome => self.pick("outcomes", "结果"),
            EntryKind::Refusal => self.pick("refusals", "拒绝"),
            EntryKind::Access => self.pick("access", "访问"),
            EntryKind::Console => self.pick("console", "控制台"),
        }
    }

    /// The outcome as the result in a table.
    pub fn result(self, outcome: Outcome) -> String {
        capitalized(self.ended(outcome))
    }

    pub const fn ended(self, outcome: Outcome) -> &'static str {
        match outcome {
            Outcome::Succeeded => self.pick("succeeded", "成功"),
            Outcome::Failed => self.pick("failed", "失败"),
            Outcome::Refused => self.pick("refused", "被拒绝"),
            Outcome::Unknown => self.pick("unknown", "结果未知"),
        }
    }

    pub const fn means(self, means: AuthMethod) -> &'static str {
        match means {
            AuthMethod::Password => self.pick("password", "密码"),
            AuthMethod::SignInLink => self.pick("sign-in link", "登录链接"),
            AuthMethod::Token => self.pick("token", "令牌"),
            AuthMethod::TrustedHeader => self.pick("proxy, unsigned", "代理（未签名）"),
            AuthMethod::JwtHeader => self.pick("proxy, signed", "代理（已签名）"),
            AuthMethod::CommandLine => self.pick("command line", "命令行"),
            AuthMethod::Console => self.pick("automatic", "自动"),
            AuthMethod::Policy => self.pick("policy", "策略"),
            AuthMethod::Nobody => self.pick("not signed in", "未登录"),
            AuthMethod::Oidc => self.pick("OpenID provider", "OpenID 提供方"),
            AuthMethod::BreakGlass => self.pick("break-glass", "紧急访问"),
        }
    }

    pub fn role(self, role: &str) -> String {
        let chinese = match role {
            "voter" => "投票成员",
            "learner" => "学习成员",
            "witness" => "见证成员",
            other => other,
        };
        match self.0 {
            Language::English => role.to_owned(),
            Language::Chinese => chinese.to_owned(),
        }
    }

    /// A readable action; the recorded name if there is no label.
    pub fn action(self, action: &str) -> String {
        let label = ACTIONS.iter().find(|(name, _, _)| *name == action);
        match (label, self.0) {
            (Some((_, english, _)), Language::English) if !english.is_empty() => {
                (*english).to_owned()
            }
            (Some((_, _, chinese)), Language::Chinese) => (*chinese).to_owned(),
            _ => capitalized(&action.replace('_', " ")),
        }
    }

    /// An action and the member that it is about.
    pub fn action_on(self, action: &str, member: &str) -> String {
        let label = self.action(action);
        match (self.0, action) {
            (Language::Chinese, _) => self.named(&label, member),
            (_, "transfer") => format!("{label} to {member}"),
            _ => format!("{label} {member}"),
        }
    }
}

fn capitalized(text: &str) -> String {
    let mut characters = text.chars();
    let first = characters.next().into_iter().flat_map(char::to_uppercase);
    first.chain(characters.as_str().chars()).collect()
}

/// Recorded actions with their labels. Without an English label, the recorded name is readable.
pub const ACTIONS: [(&str, &str, &str); 92] = [
    ("add_learner", "", "添加学习成员"),
    ("promote", "", "提升为投票成员"),
    ("demote", "", "降为学习成员"),
    ("remove", "", "移除成员"),
    ("transfer", "Transfer leadership", "移交领导权"),
    ("snapshot", "Take snapshot", "创建快照"),
    ("defragment", "", "整理碎片"),
    ("check_integrity", "", "检查完整性"),
    ("compact", "Compact history", "压缩历史版本"),
    ("disarm", "Clear alarm", "解除警报"),
    ("accept_cluster", "Accept cluster", "接受集群"),
    ("sign_in", "Sign-in", "登录"),
    ("sign_out", "Sign-out", "退出登录"),
    (
        "break_glass_link",
        "Emergency sign-in link created",
        "创建紧急访问链接",
    ),
    ("break_glass_sign_in", "Emergency sign-in", "紧急访问登录"),
    ("read_audit", "Read audit log", "查看审计日志"),
    ("audit_read", "Audit log read", "查看审计日志"),
    ("audit_exported", "Audit log exported", "导出审计日志"),
    (
        "audit_acknowledged",
        "Damage of the log acknowledged",
        "确认日志受损",
    ),
    ("audit_entries_removed", "Old entries deleted", "删除旧条目"),
    ("audit_hold_added", "Retention hold added", "添加保留限制"),
    (
        "audit_hold_released",
        "Retention hold released",
        "解除保留限制",
    ),
    ("audit_key_added", "Signing key added", "添加签名密钥"),
    ("audit_key_renewed", "Signing key replaced", "更换签名密钥"),
    ("audit_key_retired", "Signing key retired", "停用签名密钥"),
    (
        "audit_person_erased",
        "Personal data erased",
        "清除个人数据",
    ),
    ("snapshot_downloaded", "", "下载快照"),
    ("snapshot_removed", "Snapshot deleted", "删除快照"),
    ("snapshot_stored", "", "保存快照"),
    ("snapshots_found", "", "发现快照"),
    ("snapshots_lost", "", "快照丢失或损坏"),
    ("snapshots_released", "", "解除快照保留"),
    ("restore_test", "", "恢复测试"),
    ("schedule_paused", "", "暂停计划"),
    ("schedule_resumed", "", "恢复计划"),
    ("token_created", "", "创建令牌"),
    ("token_revoked", "", "撤销令牌"),
    ("account_created", "", "创建账户"),
    ("account_disabled", "", "停用账户"),
    ("account_enabled", "", "启用账户"),
    ("account_grants", "Roles changed", "更改角色"),
    ("link_created", "Sign-in link created", "创建登录链接"),
    ("password_set", "", "设置密码"),
    ("passkey_added", "", "添加通行密钥"),
    ("passkey_removed", "", "移除通行密钥"),
    ("session_ended", "", "结束会话"),
    (
        "session_renewed",
        "Roles changed during a session",
        "会话期间角色变化",
    ),
    (
        "identity_changed",
        "Session passed to another user",
        "会话换为另一用户",
    ),
    (
        "role_mapping_changed",
        "Roles of groups changed",
        "更改用户组的角色",
    ),
    (
        "configuration_reloaded",
        "Configuration reloaded",
        "重新加载配置",
    ),
    (
        "database_moved",
        "Data moved to PostgreSQL",
        "数据迁移至 PostgreSQL",
    ),
    ("backup_started", "Backup started", "开始备份"),
    ("backup_created", "Backup created", "备份已创建"),
    ("backup_deleted", "Backup deleted", "备份已删除"),
    ("backup_restored", "Backup restored", "已从备份恢复"),
    ("clock_set", "Clock changed", "时钟被调整"),
    ("approval_requested", "", "请求批准"),
    ("approve", "", "批准"),
    ("deny", "", "否决"),
    ("denied", "Approval denied", "否决"),
    ("approval_expired", "", "批准请求过期"),
    ("approval_lapsed", "Approval expired", "批准失效"),
    ("approval_void", "Approval no longer valid", "批准作废"),
    ("change_cancelled", "", "撤回变更"),
    ("change_wait_cancelled", "", "取消等待变更结果"),
    ("cancel", "", "撤回变更"),
    ("maintenance_start", "Start maintenance", "开始维护"),
    ("maintenance_requested", "Maintenance requested", "申请维护"),
    ("maintenance_started", "Maintenance started", "维护已开始"),
    ("maintenance_forced", "Maintenance forced", "强制开始维护"),
    ("maintenance_end", "End maintenance", "结束维护"),
    ("maintenance_released", "Maintenance released", "维护已释放"),
    ("maintenance_ended", "Maintenance ended", "维护已结束"),
    ("plan", "Plan", "计划"),
    ("plan_requested", "Plan requested", "提交计划"),
    ("plan_approved", "Plan approved", "批准计划"),
    ("plan_denied", "Plan denied", "拒绝计划"),
    ("plan_step_done", "Step of a plan done", "计划步骤已完成"),
    (
        "plan_step_claimed",
        "Step of a plan claimed",
        "认领计划步骤",
    ),
    (
        "plan_step_reopened",
        "Step of a plan due again",
        "计划步骤重新待办",
    ),
    (
        "snapshot_uploaded",
        "Decrypted snapshot uploaded",
        "上传已解密的快照",
    ),
    ("plan_paused", "Plan paused", "暂停计划"),
    ("plan_resumed", "Plan resumed", "继续计划"),
    ("plan_confirmed", "Step of a plan confirmed", "确认计划步骤"),
    ("plan_cancelled", "Plan cancelled", "取消计划"),
    ("plan_ended", "Plan ended", "计划已结束"),
    ("plan_proposed", "Plan proposed", "提议计划"),
    ("plan_withdrawn", "Plan withdrawn", "撤回计划"),
    ("work_unreadable", "Saved work unreadable", "记录无法读取"),
    ("cluster_unblocked", "Cluster unblocked", "解除集群限制"),
    ("policy_paused", "Policy paused", "暂停策略"),
    ("policy_resumed", "Policy resumed", "恢复策略"),
];
