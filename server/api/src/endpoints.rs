//! Every call of the API below `/api/v1`, as a type whose fields are the parameters of its path.

use quorate_model::{
    ActivityItem, ClusterPolicy, ClusterReadiness, GroupRow, HeldSnapshots, HostSummary, Preview,
    RecoveryOptions, RestoreTest, ScheduleStatus, StartedRun, StopPreview, UnreadableWork,
    audit::{Entry, LogStatus},
};
use reqwest::{Method, StatusCode};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use utoipa::{
    IntoParams, PartialSchema,
    openapi::{RefOr, Schema},
};

use crate::{
    AcceptedChange, AcknowledgeRequest, AdmissionQuery, AdmissionReviewRequest,
    AdmissionReviewResponse, ByClusterQuery, ChangeResponse, ClaimPlanRequest, ClusterItem,
    ClusterResponse, ConfirmPlanRequest, Content, DecisionRequest, DeploymentResponse,
    EmptyRequest, EndMaintenanceRequest, ExportAuditRequest, ExportContent, IssueItem, List,
    ListActivityQuery, ListAuditQuery, ListClustersQuery, ListGroupsQuery, ListMaintenanceQuery,
    ListPlansQuery, LoginResponse, MaintenanceResponse, NoContent, NoQuery, OctetStream,
    OneGroupQuery, PlainText, PlanResponse, PollLoginRequest, PreviewChangeRequest, ReasonRequest,
    ReleaseSnapshotsRequest, ReportTaskRequest, RestoreTestReport, RunScheduleRequest,
    SaveInstallationsRequest, SchedulePause, ServerSentEvents, SnapshotResponse,
    StartMaintenanceRequest, StartedLogin, StepUpResponse, SubmitChangeRequest, SubmitPlanRequest,
};

/// One method of one path.
pub trait Endpoint: DeserializeOwned + Send + Sync + 'static {
    const NAME: &str;
    /// Its first sentence is the summary.
    const DOCUMENTATION: &str;
    const METHOD: Method;
    /// With `{field}` in place of each field of this type.
    const PATH: &str;
    const HEADERS: &[ApiHeader];
    /// Whether it needs no token.
    const IS_PUBLIC: bool = false;
    /// The status of `Response`.
    const STATUS: StatusCode;
    /// The statuses of its problems, in addition to those that any request can get.
    const ERRORS: &[u16];

    type Query: Serialize + DeserializeOwned + IntoParams + Send + Sync;
    type Body: Content;
    type Response: Content;
    /// The response, with the status 200, if the body has `dry_run`.
    type DryRun: Content;

    /// The value for one segment of `PATH`.
    fn fill(&self, segment: &str) -> String;

    /// The name and the schema of each field.
    fn path_parameters() -> Vec<(&'static str, RefOr<Schema>)>;
}

/// A header that only some requests or responses have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ApiHeader {
    IdempotencyKey,
    LastEventId,
    ContentLocation,
    AuditManifest,
}

impl ApiHeader {
    pub const MAX_KEY_BYTES: usize = 255;

    pub const fn name(self) -> &'static str {
        match self {
            Self::IdempotencyKey => "Idempotency-Key",
            Self::LastEventId => "Last-Event-ID",
            Self::ContentLocation => "Content-Location",
            Self::AuditManifest => "Quorate-Audit-Manifest",
        }
    }
}

pub(crate) trait EndpointVisitor {
    fn visit<E: Endpoint>(&mut self);
}

/// The first of its types.
macro_rules! first {
    ($first:ty $(, $default:ty)?) => {
        $first
    };
}

macro_rules! endpoints {
    ($(
        $(#[doc = $doc:literal])+
        $name:ident $({ $($field:ident: $type:ty),+ })?: $method:ident $path:literal {
            $(is_public: $is_public:literal,)?
            $(query: $query:ty,)?
            $(body: $body:ty,)?
            $(headers: [$($header:ident),+],)?
            $(dry_run: $dry_run:ty,)?
            response: $status:ident $response:ty,
            $(errors: [$($error:literal),+],)?
        }
    )+) => {
        $(
            $(#[doc = $doc])+
            #[derive(Clone, Debug, Deserialize)]
            pub struct $name { $($(pub $field: $type),+)? }

            impl Endpoint for $name {
                const NAME: &str = stringify!($name);
                const DOCUMENTATION: &str = concat!($($doc),+);
                const METHOD: Method = Method::$method;
                const PATH: &str = $path;
                const HEADERS: &[ApiHeader] = &[$($(ApiHeader::$header),+)?];
                $(const IS_PUBLIC: bool = $is_public;)?
                const STATUS: StatusCode = StatusCode::$status;
                const ERRORS: &[u16] = &[$($($error),+)?];

                type Query = first!($($query,)? NoQuery);
                type Body = first!($($body,)? NoContent);
                type Response = $response;
                type DryRun = first!($($dry_run,)? NoContent);

                fn fill(&self, segment: &str) -> String {
                    match segment {
                        $($(concat!("{", stringify!($field), "}") => self.$field.to_string(),)+)?
                        fixed => fixed.to_owned(),
                    }
                }

                fn path_parameters() -> Vec<(&'static str, RefOr<Schema>)> {
                    vec![$($((stringify!($field), <$type>::schema())),+)?]
                }
            }
        )+

        pub(crate) fn visit_all(visitor: &mut impl EndpointVisitor) {
            $(visitor.visit::<$name>();)+
        }
    };
}

endpoints! {
    /// List the clusters you may see, lowest fault tolerance first.
    ListClusters: GET "/clusters" {
        query: ListClustersQuery,
        response: OK List<ClusterItem>,
    }

    /// Current state of a cluster.
    GetCluster { name: String }: GET "/clusters/{name}" {
        response: OK ClusterResponse,
        errors: [403, 404],
    }

    /// Live state of a cluster: one `snapshot`, then RFC 7396 merge patches as `delta`, with increasing
    /// IDs.
    WatchCluster { name: String }: GET "/clusters/{name}/events" {
        query: OneGroupQuery,
        headers: [LastEventId],
        response: OK ServerSentEvents,
        errors: [404, 429, 503],
    }

    /// List the groups of a program with many groups, by name (`group-2` before `group-10`).
    ListGroups { name: String }: GET "/clusters/{name}/groups" {
        query: ListGroupsQuery,
        response: OK List<GroupRow>,
        errors: [403, 404],
    }

    /// Current state of one group, in the form of a cluster. `group` is its name.
    GetGroup { name: String, group: String }: GET "/clusters/{name}/groups/{group}" {
        response: OK ClusterResponse,
        errors: [403, 404, 429],
    }

    /// List all issues of clusters and of Quorate itself: most severe first, then oldest first.
    ListIssues: GET "/issues" {
        response: OK List<IssueItem>,
        errors: [503],
    }

    /// List what happened in all clusters and in Quorate itself, newest first. Quorate keeps 30 days.
    /// For groups that nobody has open, it records only elections, lost leaders (after 5 s) and the
    /// number of members.
    ListActivity: GET "/activity" {
        query: ListActivityQuery,
        response: OK List<ActivityItem>,
        errors: [404, 503],
    }

    /// Preview a change without making it.
    PreviewChange { name: String }: POST "/clusters/{name}/preview" {
        body: PreviewChangeRequest,
        response: OK Preview,
        errors: [403, 404, 422, 429],
    }

    /// Request a change. If `identity.step_up` requires identity confirmation for this action, tokens
    /// get 403 `step-up-needed`. Request the action on Quorate's page, or set
    /// `identity.step_up.tokens`.
    SubmitChange { name: String }: POST "/clusters/{name}/changes" {
        body: SubmitChangeRequest,
        headers: [IdempotencyKey, ContentLocation],
        response: ACCEPTED AcceptedChange,
        errors: [403, 404, 409, 422, 429, 503],
    }

    /// List changes: running ones first, then newest first.
    ListChanges: GET "/changes" {
        query: ByClusterQuery,
        response: OK List<ChangeResponse>,
        errors: [404],
    }

    /// One change with its steps.
    GetChange { id: String }: GET "/changes/{id}" {
        response: OK ChangeResponse,
        errors: [404],
    }

    /// Approve a change that another user requested. It starts with the last required approval.
    ApproveChange { id: String }: POST "/changes/{id}/approve" {
        body: DecisionRequest,
        response: OK ChangeResponse,
        errors: [403, 404, 409, 422, 503],
    }

    /// Permanently deny a change that another user requested. Requires a reason.
    DenyChange { id: String }: POST "/changes/{id}/deny" {
        body: DecisionRequest,
        response: OK ChangeResponse,
        errors: [403, 404, 409, 503],
    }

    /// Cancel a change that waits for approval, or the wait for a new member.
    CancelChange { id: String }: POST "/changes/{id}/cancel" {
        body: DecisionRequest,
        response: OK ChangeResponse,
        errors: [403, 404, 409, 503],
    }

    /// List the machines of the clusters you may see, and whether each may stop.
    ListHosts: GET "/hosts" {
        response: OK List<HostSummary>,
    }

    /// How the members of a cluster are stopped and started, and their saved installations.
    GetDeployment { name: String }: GET "/clusters/{name}/deployment" {
        response: OK DeploymentResponse,
        errors: [403, 404],
    }

    /// Save the results of an inspection. Printed scripts then use them.
    SaveInstallations { name: String }: POST "/clusters/{name}/installations" {
        body: SaveInstallationsRequest,
        response: OK DeploymentResponse,
        errors: [403, 404, 503],
    }

    /// List maintenance, newest first.
    ListMaintenance: GET "/maintenance" {
        query: ListMaintenanceQuery,
        response: OK List<MaintenanceResponse>,
        errors: [404],
    }

    /// Reserve the right to stop members, a zone or a host. Fails with `maintenance-blocked` if they
    /// may not stop now.
    StartMaintenance: POST "/maintenance" {
        body: StartMaintenanceRequest,
        dry_run: StopPreview,
        response: CREATED MaintenanceResponse,
        errors: [403, 404, 409, 422, 429, 503],
    }

    /// One maintenance.
    GetMaintenance { id: String }: GET "/maintenance/{id}" {
        response: OK MaintenanceResponse,
        errors: [404],
    }

    /// End a maintenance. It has ended once its members have replicated for 10 s. Safe to repeat.
    EndMaintenance { id: String }: POST "/maintenance/{id}/end" {
        body: EndMaintenanceRequest,
        response: OK MaintenanceResponse,
        errors: [403, 404, 409, 503],
    }

    /// Confirm that no stop is pending, after saved work was unreadable or another Quorate is gone.
    UnblockCluster { name: String }: POST "/clusters/{name}/unblock" {
        body: ReasonRequest,
        response: OK List<UnreadableWork>,
        errors: [403, 404, 409, 503],
    }

    /// Admission webhook for `pods/eviction`. Allows an eviction once the members in the pod are in
    /// maintenance, and that of any other pod.
    ReviewEviction: POST "/kubernetes/eviction" {
        query: AdmissionQuery,
        body: AdmissionReviewRequest,
        response: OK AdmissionReviewResponse,
    }

    /// Preview or start a plan.
    SubmitPlan { name: String }: POST "/clusters/{name}/plans" {
        body: SubmitPlanRequest,
        headers: [IdempotencyKey],
        dry_run: PlanResponse,
        response: ACCEPTED PlanResponse,
        errors: [403, 404, 409, 422, 429, 503],
    }

    /// What would work if a member, a zone or everything were lost now, and the step for each thing that is missing.
    GetReadiness { name: String }: GET "/clusters/{name}/readiness" {
        response: OK ClusterReadiness,
        errors: [404, 503],
    }

    /// List what to try before a recovery, and its sources, best first.
    GetRecoveryOptions { name: String }: GET "/clusters/{name}/recovery" {
        query: OneGroupQuery,
        response: OK RecoveryOptions,
        errors: [404, 503],
    }

    /// List plans, newest first.
    ListPlans: GET "/plans" {
        query: ListPlansQuery,
        response: OK List<PlanResponse>,
        errors: [404],
    }

    /// One plan with its steps.
    GetPlan { id: String }: GET "/plans/{id}" {
        response: OK PlanResponse,
        errors: [404],
    }

    /// Pause a plan: it starts no further step.
    PausePlan { id: String }: POST "/plans/{id}/pause" {
        body: DecisionRequest,
        response: OK PlanResponse,
        errors: [403, 404, 409, 422, 503],
    }

    /// Continue a paused plan, or start a proposed one.
    ResumePlan { id: String }: POST "/plans/{id}/resume" {
        body: DecisionRequest,
        response: OK PlanResponse,
        errors: [403, 404, 409, 422, 503],
    }

    /// Cancel a plan. Completed steps are not undone.
    CancelPlan { id: String }: POST "/plans/{id}/cancel" {
        body: DecisionRequest,
        response: OK PlanResponse,
        errors: [403, 404, 409, 422, 503],
    }

    /// Start a proposed plan, or confirm that the current manual step is done. A confirmation is refused if the
    /// cluster contradicts it.
    ConfirmPlan { id: String }: POST "/plans/{id}/confirm" {
        body: ConfirmPlanRequest,
        response: OK PlanResponse,
        errors: [403, 404, 409, 422, 503],
    }

    /// Go on without the current manual step. The plan and the audit log record that. Skip a restart only if none
    /// is pending. Steps that later ones rely on cannot be skipped.
    SkipPlanStep { id: String }: POST "/plans/{id}/skip" {
        body: ConfirmPlanRequest,
        response: OK PlanResponse,
        errors: [403, 404, 409, 422, 503],
    }

    /// Claim the step that the plan waits for. Without `take_over`, it succeeds once for each step, so that no
    /// command runs twice. For a restart, each claim checks again that the member may stop. When its command has
    /// returned, end the `maintenance` of the step. The plan waits for that.
    ClaimPlan { id: String }: POST "/plans/{id}/claim" {
        body: ClaimPlanRequest,
        response: OK PlanResponse,
        errors: [403, 404, 409, 422, 503],
    }

    /// Record the result of a task in the audit log. It confirms nothing, and is also accepted after the step or
    /// the plan has ended.
    ReportTask { id: String }: POST "/plans/{id}/report" {
        body: ReportTaskRequest,
        response: OK PlanResponse,
        errors: [403, 404, 409, 503],
    }

    /// Approve a plan that another user requested. It starts with the last required approval.
    ApprovePlan { id: String }: POST "/plans/{id}/approve" {
        body: DecisionRequest,
        response: OK PlanResponse,
        errors: [403, 404, 409, 422, 503],
    }

    /// Deny a plan that waits for approval. Requires a reason.
    DenyPlan { id: String }: POST "/plans/{id}/deny" {
        body: DecisionRequest,
        response: OK PlanResponse,
        errors: [403, 404, 409, 422, 503],
    }

    /// List the policies of the clusters you may see.
    ListPolicies: GET "/policies" {
        response: OK List<ClusterPolicy>,
    }

    /// Turn on the switch that pauses all policies and their running plans.
    PauseAllPolicies: POST "/policies/pause" {
        body: ReasonRequest,
        response: OK List<ClusterPolicy>,
        errors: [403, 503],
    }

    /// Turn off the switch, and end all waits after repairs. Pauses of single clusters stay.
    ResumeAllPolicies: POST "/policies/resume" {
        body: ReasonRequest,
        response: OK List<ClusterPolicy>,
        errors: [403, 503],
    }

    /// The settings and the state of the policy of a cluster.
    GetPolicy { name: String }: GET "/clusters/{name}/policy" {
        response: OK ClusterPolicy,
        errors: [404],
    }

    /// Pause the policy of a cluster and its running plan.
    PausePolicy { name: String }: POST "/clusters/{name}/policy/pause" {
        body: ReasonRequest,
        response: OK ClusterPolicy,
        errors: [403, 404, 503],
    }

    /// End the pause of a policy and its wait after a repair. Fails while all policies are paused.
    ResumePolicy { name: String }: POST "/clusters/{name}/policy/resume" {
        body: ReasonRequest,
        response: OK ClusterPolicy,
        errors: [403, 404, 409, 503],
    }

    /// List snapshots that Quorate has taken.
    ListSnapshots: GET "/snapshots" {
        query: ByClusterQuery,
        response: OK List<SnapshotResponse>,
        errors: [404],
    }

    /// Show a snapshot and its copies.
    GetSnapshot { id: String }: GET "/snapshots/{id}" {
        response: OK SnapshotResponse,
        errors: [404],
    }

    /// Download a snapshot. During a recovery of its cluster, also one that only a storage has.
    DownloadSnapshot { id: String }: GET "/snapshots/{id}/content" {
        response: OK OctetStream,
        errors: [403, 404],
    }

    /// Upload the decrypted snapshot that a recovery waits for. Its size and SHA-256 must be those of
    /// the snapshot.
    UploadSnapshot { id: String }: PUT "/snapshots/{id}/content" {
        body: OctetStream,
        response: NO_CONTENT NoContent,
        errors: [403, 404, 409, 503],
    }

    /// List the earlier histories whose snapshots are held, for the clusters you may see.
    ListHeldSnapshots: GET "/held-snapshots" {
        response: OK List<HeldSnapshots>,
    }

    /// Let retention delete the snapshots of an earlier history.
    ReleaseSnapshots { name: String }: POST "/clusters/{name}/snapshots/release" {
        body: ReleaseSnapshotsRequest,
        response: OK HeldSnapshots,
        errors: [403, 404, 429, 503],
    }

    /// List the last 100 restore tests of a cluster and the last one that passed, newest first.
    ListRestoreTests { name: String }: GET "/clusters/{name}/restore-tests" {
        response: OK List<RestoreTest>,
        errors: [404],
    }

    /// Report the result of a restore test, as `quorate snapshot test --json` prints it.
    ReportRestoreTest { name: String }: POST "/clusters/{name}/restore-tests" {
        body: RestoreTestReport,
        response: CREATED RestoreTest,
        errors: [403, 404, 429, 503],
    }

    /// List the snapshot schedules of the clusters you may see.
    ListSchedules: GET "/schedules" {
        response: OK List<ScheduleStatus>,
    }

    /// Take the snapshots of a schedule now. Starts one change for each cluster that you may see.
    RunSchedule { name: String }: POST "/schedules/{name}/run" {
        body: RunScheduleRequest,
        response: OK List<StartedRun>,
        errors: [404],
    }

    /// Pause a schedule.
    PauseSchedule { name: String }: POST "/schedules/{name}/pause" {
        body: ReasonRequest,
        response: OK SchedulePause,
        errors: [403, 404, 503],
    }

    /// Resume a schedule. A missed run is made up for.
    ResumeSchedule { name: String }: POST "/schedules/{name}/resume" {
        body: ReasonRequest,
        response: OK SchedulePause,
        errors: [403, 404, 503],
    }

    /// Start a login for a person. It follows the device flow of RFC 8628, with the JSON of this API.
    StartLogin: POST "/login" {
        is_public: true,
        body: EmptyRequest,
        response: OK StartedLogin,
    }

    /// Ask whether the person has approved a login. Only one response has the token. A used or unknown
    /// code is `expired`.
    PollLogin: POST "/login/token" {
        is_public: true,
        body: PollLoginRequest,
        response: OK LoginResponse,
    }

    /// State of an identity confirmation. A login gets its ID as `step_up` of the problem
    /// `step-up-needed`. Once it is no longer pending, repeat the same request within a minute.
    GetStepUp { id: String }: GET "/login/step-up/{id}" {
        response: OK StepUpResponse,
    }

    /// End the login whose token sends this request.
    EndLogin: POST "/logout" {
        body: EmptyRequest,
        response: OK LoginResponse,
        errors: [409],
    }

    /// List audit entries, oldest first.
    ListAuditEntries: GET "/audit" {
        query: ListAuditQuery,
        response: OK List<Entry>,
        errors: [403],
    }

    /// Newest signed checkpoint, as a note (c2sp.org/tlog-checkpoint).
    GetAuditCheckpoint: GET "/audit/checkpoint" {
        response: OK PlainText,
        errors: [403, 404],
    }

    /// All public keys that have signed the log, one per line.
    GetAuditKeys: GET "/audit/keys" {
        response: OK PlainText,
        errors: [403, 404],
    }

    /// Status of the log: signatures, external copies and failures.
    GetAuditStatus: GET "/audit/standing" {
        response: OK LogStatus,
        errors: [403, 404],
    }

    /// Proof that one entry is in the log (c2sp.org/tlog-proof).
    GetAuditProof { seq: u64 }: GET "/audit/{seq}/proof" {
        response: OK PlainText,
        errors: [403, 404],
    }

    /// Export the log, or a part of it, to a file. The header Quorate-Audit-Manifest contains the
    /// signed list of digests as base64.
    ExportAudit: POST "/audit/exports" {
        body: ExportAuditRequest,
        headers: [AuditManifest],
        response: OK ExportContent,
        errors: [403, 404],
    }

    /// Acknowledge that the audit log was truncated, changed or replaced, so that signing resumes.
    /// After a restore, only `quorate audit acknowledge` on the server can do this.
    AcknowledgeAudit: POST "/audit/acknowledge" {
        body: AcknowledgeRequest,
        response: OK Entry,
        errors: [403, 503],
    }
}
