//! Labels for the recorded values of entries.

use quorate_model::{
    AuthMethod,
    audit::{AuditAction, EntryKind, Outcome},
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
            AuthMethod::BreakGlass => self.pick("emergency access", "紧急访问"),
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
        match action.parse().ok().and_then(labels) {
            Some((english, chinese)) => self.pick(english, chinese).to_owned(),
            None => capitalized(&action.replace('_', " ")),
        }
    }

    /// An action and the member that it is about.
    pub fn action_on(self, action: &str, member: Option<&str>) -> String {
        let label = self.action(action);
        let Some(member) = member else {
            return label;
        };
        match (self.0, action.parse()) {
            (Language::Chinese, _) => self.named(&label, member),
            (_, Ok(AuditAction::Transfer)) => format!("{label} to {member}"),
            _ => format!("{label} {member}"),
        }
    }
}

pub fn capitalized(text: &str) -> String {
    let mut characters = text.chars();
    let first = characters.next().into_iter().flat_map(char::to_uppercase);
    first.chain(characters.as_str().chars()).collect()
}

impl Language {
    /// What a report calls this action.
    #[must_use]
    pub fn action_label(self, action: AuditAction) -> String {
        Words(self).action(action.into())
    }
}

/// The English and the Chinese label. Without them, the recorded name is readable.
const fn labels(action: AuditAction) -> Option<(&'static str, &'static str)> {
    Some(match action {
        AuditAction::AddLearner => ("Add learner", "添加学习成员"),
        AuditAction::Promote => ("Promote", "提升为投票成员"),
        AuditAction::Demote => ("Demote", "降为学习成员"),
        AuditAction::Remove => ("Remove", "移除成员"),
        AuditAction::Transfer => ("Transfer leadership", "移交领导权"),
        AuditAction::Snapshot => ("Take snapshot", "创建快照"),
        AuditAction::Defragment => ("Defragment", "整理碎片"),
        AuditAction::CheckIntegrity => ("Check integrity", "检查完整性"),
        AuditAction::Compact => ("Compact history", "压缩历史版本"),
        AuditAction::Disarm => ("Clear alarm", "解除警报"),
        AuditAction::AcceptCluster => ("Accept cluster", "接受集群"),
        AuditAction::ApprovalRequested => ("Approval requested", "请求批准"),
        AuditAction::Approve => ("Approve", "批准"),
        AuditAction::Deny => ("Deny", "否决"),
        AuditAction::Denied => ("Approval denied", "否决"),
        AuditAction::ApprovalExpired => ("Approval expired", "批准请求过期"),
        AuditAction::ApprovalLapsed => ("Approval expired", "批准失效"),
        AuditAction::ApprovalVoid => ("Approval no longer valid", "批准作废"),
        AuditAction::Cancel => ("Cancel", "撤回变更"),
        AuditAction::ChangeCancelled => ("Change cancelled", "撤回变更"),
        AuditAction::ChangeWaitCancelled => ("Change wait cancelled", "取消等待变更结果"),
        AuditAction::Plan => ("Plan", "计划"),
        AuditAction::PlanRequested => ("Plan requested", "提交计划"),
        AuditAction::PlanProposed => ("Plan proposed", "提议计划"),
        AuditAction::PlanApproved => ("Plan approved", "批准计划"),
        AuditAction::PlanDenied => ("Plan denied", "拒绝计划"),
        AuditAction::PlanStepClaimed => ("Step of a plan claimed", "认领计划步骤"),
        AuditAction::PlanTaskReported => ("Result of a task reported", "报告计划步骤结果"),
        AuditAction::PlanStepDone => ("Step of a plan done", "计划步骤已完成"),
        AuditAction::PlanStepReopened => ("Step of a plan due again", "计划步骤重新待办"),
        AuditAction::PlanStepSkipped => ("Step of a plan skipped", "跳过计划步骤"),
        AuditAction::PlanConfirmed => ("Step of a plan confirmed", "确认计划步骤"),
        AuditAction::PlanPaused => ("Plan paused", "暂停计划"),
        AuditAction::PlanResumed => ("Plan resumed", "继续计划"),
        AuditAction::PlanCancelled => ("Plan cancelled", "取消计划"),
        AuditAction::PlanWithdrawn => ("Plan withdrawn", "撤回计划"),
        AuditAction::PlanEnded => ("Plan ended", "计划已结束"),
        AuditAction::PolicyPaused => ("Policy paused", "暂停策略"),
        AuditAction::PolicyResumed => ("Policy resumed", "恢复策略"),
        AuditAction::WorkUnreadable => ("Saved work unreadable", "记录无法读取"),
        AuditAction::ClusterUnblocked => ("Cluster unblocked", "解除集群限制"),
        AuditAction::InstallationsSaved => ("Installations saved", "保存安装信息"),
        AuditAction::MaintenanceStart => ("Start maintenance", "开始维护"),
        AuditAction::MaintenanceRequested => ("Maintenance requested", "申请维护"),
        AuditAction::MaintenanceStarted => ("Maintenance started", "维护已开始"),
        AuditAction::MaintenanceForced => ("Maintenance forced", "强制开始维护"),
        AuditAction::MaintenanceEnd => ("End maintenance", "结束维护"),
        AuditAction::MaintenanceWorkFailed => ("Maintenance work failed", "维护操作失败"),
        AuditAction::MaintenanceReleased => ("Maintenance released", "维护已释放"),
        AuditAction::MaintenanceEnded => ("Maintenance ended", "维护已结束"),
        AuditAction::SnapshotStored => ("Snapshot stored", "保存快照"),
        AuditAction::SnapshotDownloaded => ("Snapshot downloaded", "下载快照"),
        AuditAction::SnapshotUploaded => ("Decrypted snapshot uploaded", "上传已解密的快照"),
        AuditAction::SnapshotRemoved => ("Snapshot deleted", "删除快照"),
        AuditAction::SnapshotsFound => ("Snapshots found", "发现快照"),
        AuditAction::SnapshotsLost => ("Snapshots lost", "快照丢失或损坏"),
        AuditAction::SnapshotsReleased => ("Snapshots released", "解除快照保留"),
        AuditAction::RestoreTest => ("Restore test", "恢复测试"),
        AuditAction::SchedulePaused => ("Schedule paused", "暂停计划"),
        AuditAction::ScheduleResumed => ("Schedule resumed", "恢复计划"),
        AuditAction::SignIn => ("Sign-in", "登录"),
        AuditAction::SignOut => ("Sign-out", "退出登录"),
        AuditAction::SessionRenewed => ("Roles changed during a session", "会话期间角色变化"),
        AuditAction::SessionEnded => ("Session ended", "结束会话"),
        AuditAction::IdentityChanged => ("Session passed to another user", "会话换为另一用户"),
        AuditAction::BreakGlassLink => ("Emergency sign-in link created", "创建紧急访问链接"),
        AuditAction::BreakGlassSignIn => ("Emergency sign-in", "紧急访问登录"),
        AuditAction::AccountCreated => ("Account created", "创建账户"),
        AuditAction::AccountEnabled => ("Account enabled", "启用账户"),
        AuditAction::AccountDisabled => ("Account disabled", "停用账户"),
        AuditAction::AccountGrants => ("Roles changed", "更改角色"),
        AuditAction::PasswordSet => ("Password set", "设置密码"),
        AuditAction::LinkCreated => ("Sign-in link created", "创建登录链接"),
        AuditAction::PasskeyAdded => ("Passkey added", "添加通行密钥"),
        AuditAction::PasskeyRemoved => ("Passkey removed", "移除通行密钥"),
        AuditAction::TokenCreated => ("Token created", "创建令牌"),
        AuditAction::TokenRevoked => ("Token revoked", "撤销令牌"),
        AuditAction::RoleMappingChanged => ("Roles of groups changed", "更改用户组的角色"),
        AuditAction::ReadAudit => ("Read audit log", "查看审计日志"),
        AuditAction::AuditRead => ("Audit log read", "查看审计日志"),
        AuditAction::AuditExported => ("Audit log exported", "导出审计日志"),
        AuditAction::AuditAcknowledged => ("Damage of the log acknowledged", "确认日志受损"),
        AuditAction::AuditPersonErased => ("Personal data erased", "清除个人数据"),
        AuditAction::AuditEntriesRemoved => ("Old entries deleted", "删除旧条目"),
        AuditAction::AuditHoldAdded => ("Retention hold added", "添加保留限制"),
        AuditAction::AuditHoldReleased => ("Retention hold released", "解除保留限制"),
        AuditAction::AuditKeyAdded => ("Signing key added", "添加签名密钥"),
        AuditAction::AuditKeyRenewed => ("Signing key replaced", "更换签名密钥"),
        AuditAction::AuditKeyRetired => ("Signing key retired", "停用签名密钥"),
        AuditAction::ConfigurationReloaded => ("Configuration reloaded", "重新加载配置"),
        AuditAction::ClockSet => ("Clock changed", "时钟被调整"),
        AuditAction::DatabaseMoved => ("Data moved to PostgreSQL", "数据迁移至 PostgreSQL"),
        AuditAction::BackupStarted => ("Backup started", "开始备份"),
        AuditAction::BackupCreated => ("Backup created", "备份已创建"),
        AuditAction::BackupDeleted => ("Backup deleted", "备份已删除"),
        AuditAction::BackupRestored => ("Backup restored", "已从备份恢复"),
        AuditAction::Recover => ("Recover", "恢复"),
        AuditAction::Started => ("Quorate started", "Quorate 启动"),
        AuditAction::Stopped => ("Quorate stopped", "Quorate 停止"),
        AuditAction::StepUp => ("Identity confirmed again", "再次确认身份"),
        AuditAction::StoreOlder => ("Older data of Quorate found", "发现 Quorate 的旧数据"),
        AuditAction::Approved
        | AuditAction::IdentityRefused
        | AuditAction::BreakGlassRefused
        | AuditAction::CrossSite
        | AuditAction::RefusalsSummarized
        | AuditAction::ListAccounts
        | AuditAction::AuditRemovalFailed
        | AuditAction::AuditHoldList
        | AuditAction::AuditKeyList
        | AuditAction::AuditCopyFailed
        | AuditAction::AuditCopyRestored
        | AuditAction::AuditCopyBehind
        | AuditAction::AuditCopyCaughtUp
        | AuditAction::AuditReportMade
        | AuditAction::AuditReportFailed
        | AuditAction::AuditReportRestored
        | AuditAction::AuditReportDelivered
        | AuditAction::AuditReportSetAside
        | AuditAction::AuditReportGivenUp
        | AuditAction::AuditDeliveryFailed
        | AuditAction::AuditDeliveryRestored => return None,
    })
}
