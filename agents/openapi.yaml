openapi: 3.1.0
info:
  title: Quorate agent protocol
  version: "1"
  license: {name: Apache-2.0, identifier: Apache-2.0}
  description: >-
    What a program that carries its own Raft reports and does. PROTOCOL.md says what the fields mean.
servers:
  - url: http://127.0.0.1:7000/quorate/agent/v1
security:
  - bearer: []
  - mutualTLS: []
paths:
  /identity:
    get:
      summary: Who answers, and what it can do
      operationId: identity
      responses:
        "200":
          description: The node's identity
          content: {application/json: {schema: {$ref: "#/components/schemas/Identity"}}}
        "401": {$ref: "#/components/responses/Problem"}
  /groups:
    get:
      summary: Bulk state of all groups, or what changed since a revision
      operationId: groups
      parameters:
        - {name: since, in: query, schema: {type: string}}
      responses:
        "200":
          description: Groups
          content: {application/json: {schema: {$ref: "#/components/schemas/Groups"}}}
        "401": {$ref: "#/components/responses/Problem"}
  /groups/{group}:
    get:
      summary: This node's own view of one group
      operationId: group
      parameters:
        - {$ref: "#/components/parameters/Group"}
      responses:
        "200":
          description: The view
          content: {application/json: {schema: {$ref: "#/components/schemas/GroupView"}}}
        "401": {$ref: "#/components/responses/Problem"}
        "404": {$ref: "#/components/responses/Problem"}
  /groups/{group}/changes:
    post:
      summary: Carry out one change
      operationId: change
      parameters:
        - {$ref: "#/components/parameters/Group"}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Change"}}}
      responses:
        "200":
          description: Done
          content: {application/json: {schema: {$ref: "#/components/schemas/Receipt"}}}
        "400": {$ref: "#/components/responses/Problem"}
        "401": {$ref: "#/components/responses/Problem"}
        "403": {$ref: "#/components/responses/Problem"}
        "404": {$ref: "#/components/responses/Problem"}
        "409": {$ref: "#/components/responses/Problem"}
        "421": {$ref: "#/components/responses/Problem"}
        "422": {$ref: "#/components/responses/Problem"}
        "500": {$ref: "#/components/responses/Problem"}
        "503": {$ref: "#/components/responses/Problem"}
        "504": {$ref: "#/components/responses/Problem"}
  /snapshot:
    post:
      summary: Take a snapshot of this node's replicas and stream it
      operationId: snapshot
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Download"}}}
      responses:
        "200":
          description: One part of an archive
          content: {application/x-tar: {}}
        "400": {$ref: "#/components/responses/Problem"}
        "401": {$ref: "#/components/responses/Problem"}
        "403": {$ref: "#/components/responses/Problem"}
        "404": {$ref: "#/components/responses/Problem"}
        "409": {$ref: "#/components/responses/Problem"}
        "422": {$ref: "#/components/responses/Problem"}
  /events:
    get:
      summary: A view whenever state, term, leader, roles or fault move
      operationId: events
      responses:
        "200":
          description: >-
            Server-sent events named `group`; `id` is the group's revision, `data` a GroupView.
            The first comes at once; a comment at least every 5 s. Events named `notice` pass on
            what a library observed and may be let pass.
          content: {text/event-stream: {schema: {type: string}}}
        "401": {$ref: "#/components/responses/Problem"}
components:
  securitySchemes:
    bearer: {type: http, scheme: bearer}
    mutualTLS: {type: mutualTLS}
  parameters:
    Group:
      name: group
      in: path
      required: true
      description: A group's name; `default` where there is one only
      schema: {type: string}
  responses:
    Problem:
      description: Why not
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
  schemas:
    Action:
      enum: [add_learner, promote, demote, remove, transfer, snapshot]
    Age:
      description: Milliseconds, counted on the node that answers
      type: [integer, "null"]
      minimum: 0
    Index:
      type: [integer, "null"]
      format: uint64
      minimum: 0
    Identity:
      type: object
      required: [protocol, implementation, library_version, agent_version, program, cluster_id, member, instance, rights, capabilities]
      properties:
        protocol: {const: 1}
        implementation: {type: string}
        library_version: {type: string}
        agent_version: {type: string}
        program: {type: string}
        cluster_id: {type: [string, "null"]}
        member: {type: string, minLength: 1}
        instance: {type: string}
        raft_address: {type: [string, "null"], description: Where this node's Raft answers}
        recovery_command:
          description: The program and its arguments for offline recovery
          type: array
          maxItems: 32
          items: {type: string, maxLength: 512}
        recoveries:
          description: The newest offline recoveries of this node's data, as ID or ID:SHA256, oldest first
          type: array
          maxItems: 16
          items: {type: string, maxLength: 512}
        rights: {type: array, items: {enum: [read, change]}}
        capabilities: {type: array, items: {$ref: "#/components/schemas/Capability"}}
    Capability:
      type: object
      required: [action, supported, target, note]
      properties:
        action: {$ref: "#/components/schemas/Action"}
        supported: {type: boolean}
        target: {type: boolean}
        download: {type: boolean, description: "For snapshot: the agent serves POST /snapshot"}
        note: {type: [string, "null"]}
    State:
      enum: [leader, follower, candidate, learner, witness, outside, stopped]
    Groups:
      type: object
      required: [revision, complete, groups, gone]
      properties:
        revision: {type: string}
        complete: {type: boolean}
        groups: {type: array, items: {$ref: "#/components/schemas/GroupSummary"}}
        gone: {type: array, items: {type: string}}
    GroupSummary:
      type: object
      required: [group, member, state, term, leader, claims_leadership, membership_revision, voters, learners, last_index, commit_index, fault]
      properties:
        group: {type: string}
        member: {type: string}
        state: {$ref: "#/components/schemas/State"}
        term: {type: integer, format: uint64}
        leader: {type: [string, "null"]}
        claims_leadership: {type: boolean}
        membership_revision: {type: string}
        voters: {type: integer}
        learners: {type: integer}
        last_index: {$ref: "#/components/schemas/Index"}
        commit_index: {$ref: "#/components/schemas/Index"}
        fault: {type: [string, "null"]}
    GroupView:
      type: object
      required: [group, member, instance, state, term, leader, claims_leadership, quorum_evidence_ms, election_timeout_ms, heartbeat_interval_ms, last_index, commit_index, applied_index, snapshot, voter, membership, progress, fault, burned]
      properties:
        group: {type: string}
        member: {type: string, minLength: 1}
        instance: {type: string}
        state: {$ref: "#/components/schemas/State"}
        term: {type: integer, format: uint64}
        leader: {type: [string, "null"]}
        claims_leadership: {type: boolean}
        quorum_evidence_ms: {$ref: "#/components/schemas/Age"}
        election_timeout_ms: {type: integer}
        heartbeat_interval_ms: {type: integer}
        last_index: {$ref: "#/components/schemas/Index"}
        commit_index: {$ref: "#/components/schemas/Index"}
        applied_index: {$ref: "#/components/schemas/Index"}
        snapshot:
          anyOf: [{$ref: "#/components/schemas/Mark"}, {type: "null"}]
        voter: {type: boolean}
        membership: {$ref: "#/components/schemas/Membership"}
        progress:
          type: object
          additionalProperties: {$ref: "#/components/schemas/Progress"}
        fault: {type: [string, "null"]}
        burned: {type: array, items: {type: string}}
        first_index: {$ref: "#/components/schemas/Index"}
        read_index:
          description: A commit index confirmed by a majority after the question
          $ref: "#/components/schemas/Index"
        readiness: {$ref: "#/components/schemas/Readiness"}
        activity: {type: array, items: {$ref: "#/components/schemas/Activity"}}
        requests: {$ref: "#/components/schemas/Requests"}
        zone: {type: string, description: The failure domain of this node; at most 64 bytes}
    Requests:
      description: Client requests that this process has served since it started
      type: object
      required: [total, reads]
      properties:
        total: {type: integer, format: uint64, description: Includes the reads}
        reads: {type: integer, format: uint64}
    Readiness:
      type: object
      required: [phase, detail, target_index, since_ms]
      properties:
        phase: {type: string}
        detail: {type: string}
        target_index: {$ref: "#/components/schemas/Index"}
        target_source: {type: string, description: Where the target comes from}
        since_ms: {type: integer, minimum: 0}
    Activity:
      type: object
      required: [member, state, source, last_active_ms]
      properties:
        member: {type: string}
        state: {enum: [answers, silent, receiving-snapshot, unknown], description: A leader reports silent if it has lost contact}
        source: {type: string, description: What the last sign of life was}
        last_active_ms: {$ref: "#/components/schemas/Age"}
    Mark:
      type: object
      required: [term, index]
      properties:
        term: {type: integer, format: uint64}
        index: {type: integer, format: uint64}
    Membership:
      type: object
      required: [revision, committed, members, configs]
      properties:
        revision: {type: string, description: Compare-and-set token}
        revision_source: {enum: [index, index-compared-by-agent, hash]}
        committed: {type: boolean}
        members: {type: array, items: {$ref: "#/components/schemas/Member"}}
        configs: {type: array, items: {type: array, items: {type: string}}}
    Member:
      type: object
      required: [id, name, address, agent_address, role]
      properties:
        id: {type: string}
        name: {type: string}
        address: {type: string, description: Raft address}
        agent_address: {type: [string, "null"], description: Origin of its agent}
        role: {enum: [voter, learner, witness]}
        replica: {type: integer, format: uint64, description: The library's own number where members are hosts of many groups}
    Progress:
      type: object
      required: [matched_index, last_contact_ms]
      properties:
        matched_index: {$ref: "#/components/schemas/Index"}
        last_contact_ms: {$ref: "#/components/schemas/Age"}
        round_trip_us: {type: [integer, "null"], minimum: 0}
        receiving_snapshot: {type: boolean}
    Change:
      type: object
      required: [action]
      properties:
        action: {$ref: "#/components/schemas/Action"}
        member: {type: [string, "null"]}
        address: {type: [string, "null"], description: For add_learner, the address of the new member}
        expected_revision: {type: [string, "null"], description: Needed for all but snapshot}
    Download:
      type: object
      properties:
        groups: {type: array, items: {type: string}, description: All of this node if empty}
        part: {type: integer, minimum: 1, default: 1}
        parts: {type: integer, minimum: 1, default: 1}
    Receipt:
      type: object
      required: [action, member, outcome, revision, leader, term, snapshot]
      properties:
        action: {$ref: "#/components/schemas/Action"}
        member: {type: [string, "null"]}
        outcome: {enum: [done, other]}
        revision: {type: string}
        leader: {type: [string, "null"]}
        term: {type: integer, format: uint64}
        snapshot:
          anyOf: [{$ref: "#/components/schemas/Mark"}, {type: "null"}]
        note: {type: string, description: For people}
    Problem:
      type: object
      required: [status, code, detail]
      properties:
        type: {type: string}
        title: {type: [string, "null"]}
        status: {type: integer}
        code: {type: string}
        detail: {type: string}
        leader:
          anyOf:
            - type: "null"
            - type: object
              required: [member, agent_address]
              properties:
                member: {type: string}
                agent_address: {type: [string, "null"]}
        revision: {type: [string, "null"]}
