BEGIN;
CREATE TABLE applied_migrations (
        name TEXT NOT NULL,
        number INTEGER NOT NULL,
        checksum TEXT NOT NULL,
        program TEXT NOT NULL,
        PRIMARY KEY (name, number)
    ) STRICT;
INSERT INTO applied_migrations VALUES ('store', 1, '92e834debae8e797c21ff21b2bc2ee5a31eb570f5befd58be1a6802440ed57ce', '0.1.0');
CREATE TABLE probe (filling BLOB) STRICT;
CREATE TABLE accounts (
         id TEXT PRIMARY KEY,
         name TEXT NOT NULL UNIQUE,
         grants TEXT NOT NULL,
         disabled INTEGER NOT NULL DEFAULT 0,
         password TEXT,
         created_at INTEGER NOT NULL,
         last_sign_in INTEGER,
         password_set_at INTEGER
     ) STRICT;
CREATE TABLE links (
         hash TEXT PRIMARY KEY,
         account TEXT NOT NULL REFERENCES accounts (id) ON DELETE CASCADE,
         made_by TEXT,
         expires_at INTEGER NOT NULL,
         used_at INTEGER
     ) STRICT;
CREATE TABLE sessions (
         hash TEXT PRIMARY KEY,
         account TEXT,
         data TEXT NOT NULL,
         created_at INTEGER NOT NULL,
         last_seen INTEGER NOT NULL,
         expires_at INTEGER NOT NULL,
         peer TEXT,
         user_agent TEXT
     ) STRICT;
CREATE TABLE tokens (
         id TEXT PRIMARY KEY,
         name TEXT NOT NULL,
         hash TEXT NOT NULL UNIQUE,
         grants TEXT NOT NULL,
         creator TEXT NOT NULL,
         created_at INTEGER NOT NULL,
         expires_at INTEGER NOT NULL,
         last_used INTEGER,
         revoked_at INTEGER,
         emergency TEXT
     ) STRICT;
INSERT INTO tokens VALUES ('01a2e2ea-bb7f-7360-b9ea-e605ad0f9657', 'requester', 'a8f89008e0927d3c3c01851d0780bf28411205c8ba701feb681628187cf4b52f', '{"version":1,"data":[{"role":"admin","clusters":["*"],"tags":[]}]}', 'command-line', 1799103363967, 1799106963967, 1799103363986, NULL, NULL);
CREATE TABLE changes (
         id TEXT PRIMARY KEY,
         cluster TEXT NOT NULL,
         final INTEGER NOT NULL,
         slot INTEGER NOT NULL,
         document TEXT NOT NULL,
         response TEXT,
         approval_request TEXT,
         state TEXT,
         intent_seq INTEGER
     ) STRICT;
INSERT INTO changes VALUES ('01a2e2ea-bc6a-7c4d-abb9-eb07ee494e1c', 'guarded', 0, -101350962854925438, '{"version":1,"data":{"id":"01a2e2ea-bc6a-7c4d-abb9-eb07ee494e1c","cluster":"guarded","action":{"action":"promote","member":"n4"},"title":"Promote n4 to voter","state":"awaiting_approval","waiting_for":"approval: 0 of 1, until 2027-01-04 23:56:04 UTC","outcome":null,"requested_by":{"issuer":"local","subject":"01a2e2ea-bb7f-7360-b9ea-e605ad0f9657","name":"requester","means":"token"},"reason":"release","ticket":null,"created_at":"2027-01-04T22:56:04.202Z","ended_at":null,"steps":[{"lead":"Wait","rest":"until 1 other person has approved it","state":"running","started_at":"2027-01-04T22:56:04.202Z","ended_at":null},{"lead":"Ask Simulated","rest":"to make n4 a voter","state":"pending","started_at":null,"ended_at":null},{"lead":"Wait","rest":"until it is a voter in the Raft configuration, at most 60 s","state":"pending","started_at":null,"ended_at":null},{"lead":"Check","rest":"that the majority and the leader are as expected","state":"pending","started_at":null,"ended_at":null}],"checks":[{"code":"even-voters","level":"warn","axis":"availability","text":"Use an odd number of voters. An even number is no safer."},{"code":"level","level":"allow","axis":"availability","text":"In sync (lag 0, limit 100)."},{"code":"majority-holds","level":"allow","axis":"availability","text":"The majority holds after the change: 4 of 4 voters replicating, 3 needed."},{"code":"leader-agreed","level":"allow","axis":"availability","text":"Leader confirmed by 3 of 3 voters, 0 s ago."},{"code":"no-other-change","level":"allow","axis":"availability","text":"No other change is running."}],"before":{"quorum":{"voters":3,"answering":3,"participating":3,"majority":2,"tolerates":1,"configs":[["n1","n2","n3"]]},"members":[{"id":"n1","name":"n1","role":"voter","state":"in_step","zone":null,"changed":false,"in_maintenance":false},{"id":"n2","name":"n2","role":"voter","state":"in_step","zone":null,"changed":false,"in_maintenance":false},{"id":"n3","name":"n3","role":"voter","state":"in_step","zone":null,"changed":false,"in_maintenance":false},{"id":"n4","name":"n4","role":"learner","state":"in_step","zone":null,"changed":true,"in_maintenance":false}],"leader":"n1"},"after":{"quorum":{"voters":4,"answering":4,"participating":4,"majority":3,"tolerates":1,"configs":[["n1","n2","n3","n4"]]},"members":[{"id":"n1","name":"n1","role":"voter","state":"in_step","zone":null,"changed":false,"in_maintenance":false},{"id":"n2","name":"n2","role":"voter","state":"in_step","zone":null,"changed":false,"in_maintenance":false},{"id":"n3","name":"n3","role":"voter","state":"in_step","zone":null,"changed":false,"in_maintenance":false},{"id":"n4","name":"n4","role":"voter","state":"in_step","zone":null,"changed":true,"in_maintenance":false}],"leader":"n1"},"seen":null,"prepared":{"step":{"action":{"action":"promote","member":"n4"},"revision":"af1daa0fa18a129f","leader":"n1","address":"10.0.0.4:7000"},"expectation":{"expect":"member_has_role","member":"n4","address":null,"role":"voter"},"timeout_ms":60000},"notes":[],"intent_seq":null,"outcome_seq":null,"snapshot":null,"approvals":{"needed":1,"requested_at":"2027-01-04T22:56:04.202Z","until":"2027-01-04T23:56:04.202Z","digest":"23d99d875f60063be69881d4e830e133b24b255d3814ec459bbc19e0f5856139","seq":5,"given":[]}}}', NULL, '{"version":1,"data":{"requester":{"actor":{"issuer":"local","subject":"01a2e2ea-bb7f-7360-b9ea-e605ad0f9657","name":"requester","means":"token"},"grants":[{"role":"admin","clusters":["*"],"tags":[]}],"source":{"peer":"127.0.0.1","user_agent":"quorate-ctl/0.1.0","request_id":"c5f6ee127083cf56","session":null},"emergency":null,"person":"local\n01a2e2ea-bb7f-7360-b9ea-e605ad0f9657"},"request":{"revision":null,"fingerprint":"q1.eyJhY3Rpb24iOnsiYWN0aW9uIjoicHJvbW90ZSIsIm1lbWJlciI6Im40In0sInJldmlzaW9uIjoiYWYxZGFhMGZhMThhMTI5ZiIsImxlYWRlciI6Im4xIiwidGVybSI6MSwidmVyZGljdCI6Im9rIiwicmVhc29ucyI6WyJldmVuLXZvdGVycyJdfQ","reason":"release","ticket":null,"idempotency_key":"057dc7c7e6c99066cf446b07125a8776","group":null,"storage":null},"basis":{"action":null,"revision":"af1daa0fa18a129f","leader":"n1","term":1,"verdict":"ok","reasons":["even-voters"]}}}', 'awaiting_approval', NULL);
CREATE TABLE idempotency (
         actor TEXT NOT NULL,
         key TEXT NOT NULL,
         digest TEXT NOT NULL,
         id TEXT NOT NULL,
         change TEXT REFERENCES changes (id) ON DELETE CASCADE,
         PRIMARY KEY (actor, key)
     ) STRICT;
INSERT INTO idempotency VALUES ('local:01a2e2ea-bb7f-7360-b9ea-e605ad0f9657', '057dc7c7e6c99066cf446b07125a8776', '0075cb5b2b2310db055f59892a6653db61bf72917486ceabced87563c33fc61f', '01a2e2ea-bc6a-7c4d-abb9-eb07ee494e1c', '01a2e2ea-bc6a-7c4d-abb9-eb07ee494e1c');
INSERT INTO idempotency VALUES ('local:01a2e2ea-bb7f-7360-b9ea-e605ad0f9657', '525ce8d302e758b80c2f9597da4c86f4', '03eb3f13902ff268dd9e92465f4892014bc323bdb1f325bb4eae8522574ed423', '01a2e2ea-bc8b-7e51-9f56-2bfe7769f1a3', NULL);
CREATE TABLE events (
         id INTEGER PRIMARY KEY,
         cluster TEXT NOT NULL,
         kind TEXT NOT NULL,
         document TEXT NOT NULL,
         at TEXT
     ) STRICT;
INSERT INTO events VALUES (1, '', 'quorate', '{"version":1,"data":{"id":1,"at":"2027-01-04T22:56:03.948Z","cluster":"","event":"started","version":"0.1.0","gap_ms":null}}', '2027-01-04T22:56:03.948Z');
INSERT INTO events VALUES (2, 'guarded', 'leader', '{"version":1,"data":{"id":2,"at":"2027-01-04T22:56:03.952Z","cluster":"guarded","member_name":"n1","event":"leader_found","member":"n1","term":1}}', '2027-01-04T22:56:03.952Z');
INSERT INTO events VALUES (3, 'sim', 'leader', '{"version":1,"data":{"id":3,"at":"2027-01-04T22:56:03.962Z","cluster":"sim","member_name":"n1","event":"leader_found","member":"n1","term":1}}', '2027-01-04T22:56:03.962Z');
INSERT INTO events VALUES (4, 'patched', 'leader', '{"version":1,"data":{"id":4,"at":"2027-01-04T22:56:03.963Z","cluster":"patched","member_name":"n1","event":"leader_found","member":"n1","term":1}}', '2027-01-04T22:56:03.963Z');
INSERT INTO events VALUES (5, 'repaired', 'leader', '{"version":1,"data":{"id":5,"at":"2027-01-04T22:56:03.965Z","cluster":"repaired","member_name":"n1","event":"leader_found","member":"n1","term":1}}', '2027-01-04T22:56:03.965Z');
INSERT INTO events VALUES (6, 'repaired', 'plan', '{"version":1,"data":{"id":6,"at":"2027-01-04T22:56:03.991Z","cluster":"repaired","event":"policy","text":"The policy is paused until somebody resumes it (requester: release)."}}', '2027-01-04T22:56:03.991Z');
INSERT INTO events VALUES (7, 'patched', 'maintenance', '{"version":1,"data":{"id":7,"at":"2027-01-04T22:56:04.172Z","cluster":"patched","event":"maintenance_started","members":["n2"],"expected_ms":7200000,"actor":"requester","reason":"release","ticket":null}}', '2027-01-04T22:56:04.172Z');
INSERT INTO events VALUES (8, 'guarded', 'change', '{"version":1,"data":{"id":8,"at":"2027-01-04T22:56:04.205Z","cluster":"guarded","event":"change","change":"01a2e2ea-bc6a-7c4d-abb9-eb07ee494e1c","state":"awaiting_approval","text":"Promote n4 to voter","outcome":null,"actor":"requester","reason":"release","ticket":null,"is_snapshot":false,"is_step":false,"member_ids":["n4"]}}', '2027-01-04T22:56:04.205Z');
INSERT INTO events VALUES (9, 'sim', 'plan', '{"version":1,"data":{"id":9,"at":"2027-01-04T22:56:04.238Z","cluster":"sim","plan":"01a2e2ea-bc8b-7e51-9f56-2bfe7769f1a3","event":"plan","text":"Replace n3 in sim","state":"running","was_paused":false,"outcome":null,"actor":"requester","reason":"release","ticket":null,"lasted_ms":3,"member_ids":["n3","n5"]}}', '2027-01-04T22:56:04.238Z');
INSERT INTO events VALUES (10, '', 'quorate', '{"version":1,"data":{"id":10,"at":"2027-01-04T22:56:04.298Z","cluster":"","event":"stopped","is_orderly":true}}', '2027-01-04T22:56:04.298Z');
CREATE TABLE cluster_states (
         id INTEGER PRIMARY KEY,
         cluster TEXT NOT NULL,
         at INTEGER NOT NULL,
         state TEXT NOT NULL,
         tolerates INTEGER
     ) STRICT;
INSERT INTO cluster_states VALUES (1, 'guarded', 1799103363952, 'healthy', 1);
INSERT INTO cluster_states VALUES (2, 'sim', 1799103363962, 'healthy', 1);
INSERT INTO cluster_states VALUES (3, 'patched', 1799103363963, 'healthy', 1);
INSERT INTO cluster_states VALUES (4, 'repaired', 1799103363965, 'healthy', 1);
INSERT INTO cluster_states VALUES (5, 'patched', 1799103364116, 'maintenance', 0);
INSERT INTO cluster_states VALUES (6, 'repaired', 1799103364294, 'not_watched', NULL);
INSERT INTO cluster_states VALUES (7, 'patched', 1799103364294, 'not_watched', NULL);
INSERT INTO cluster_states VALUES (8, 'guarded', 1799103364294, 'not_watched', NULL);
INSERT INTO cluster_states VALUES (9, 'sim', 1799103364294, 'not_watched', NULL);
CREATE TABLE heartbeat (
         id INTEGER PRIMARY KEY CHECK (id = 1),
         at INTEGER NOT NULL,
         has_stopped INTEGER NOT NULL
     ) STRICT;
INSERT INTO heartbeat VALUES (1, 1799103364298, 1);
CREATE TABLE clusters (
         cluster TEXT PRIMARY KEY,
         membership TEXT,
         summary TEXT,
         addresses TEXT,
         installations TEXT
     ) STRICT;
INSERT INTO clusters VALUES ('guarded', '{"version":1,"data":{"members":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n4","name":"n4","address":"10.0.0.4:7000","api_address":"http://10.0.0.4:7000","zone":null,"role":"learner","wanted_role":null}],"configs":[["n1","n2","n3"]],"revision":"af1daa0fa18a129f"}}', '{"version":1,"data":{"verdict":"ok","leader":["n1",1],"lost_leader":null,"issues":{},"quorum_loss":null,"trends":{"leader_changes":[],"versions_differ_since":null,"differing_data":{},"automatic_removals":{}},"history":{"cluster_id":null,"highest":{"at":"2027-01-04T22:56:04.201Z","term":1,"index":100,"revision":null},"voters":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null}],"suspected":null,"rollback":null,"recovery":null,"split":null,"abandoned":[],"accepted_at":null,"earlier_ids":[]}}}', '{"version":1,"data":{"seeds":[],"told_at":"2027-01-04T22:56:04.201Z","places":{"n1":"http://10.0.0.1:7000","n2":"http://10.0.0.2:7000","n3":"http://10.0.0.3:7000","n4":"http://10.0.0.4:7000"}}}', NULL);
INSERT INTO clusters VALUES ('sim', '{"version":1,"data":{"members":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n4","name":"n4","address":"10.0.0.4:7000","api_address":"http://10.0.0.4:7000","zone":null,"role":"learner","wanted_role":null}],"configs":[["n1","n2","n3"]],"revision":"af1daa0fa18a129f"}}', '{"version":1,"data":{"verdict":"ok","leader":["n1",1],"lost_leader":null,"issues":{},"quorum_loss":null,"trends":{"leader_changes":[],"versions_differ_since":null,"differing_data":{},"automatic_removals":{}},"history":{"cluster_id":null,"highest":{"at":"2027-01-04T22:56:04.232Z","term":1,"index":100,"revision":null},"voters":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null}],"suspected":null,"rollback":null,"recovery":null,"split":null,"abandoned":[],"accepted_at":null,"earlier_ids":[]}}}', '{"version":1,"data":{"seeds":[],"told_at":"2027-01-04T22:56:04.232Z","places":{"n1":"http://10.0.0.1:7000","n2":"http://10.0.0.2:7000","n3":"http://10.0.0.3:7000","n4":"http://10.0.0.4:7000"}}}', NULL);
INSERT INTO clusters VALUES ('patched', '{"version":1,"data":{"members":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n4","name":"n4","address":"10.0.0.4:7000","api_address":"http://10.0.0.4:7000","zone":null,"role":"learner","wanted_role":null}],"configs":[["n1","n2","n3"]],"revision":"af1daa0fa18a129f"}}', '{"version":1,"data":{"verdict":"at_risk","leader":["n1",1],"lost_leader":null,"issues":{},"quorum_loss":null,"trends":{"leader_changes":[],"versions_differ_since":null,"differing_data":{},"automatic_removals":{}},"history":{"cluster_id":null,"highest":{"at":"2027-01-04T22:56:04.167Z","term":1,"index":100,"revision":null},"voters":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null}],"suspected":null,"rollback":null,"recovery":null,"split":null,"abandoned":[],"accepted_at":null,"earlier_ids":[]}}}', '{"version":1,"data":{"seeds":[],"told_at":"2027-01-04T22:56:04.167Z","places":{"n1":"http://10.0.0.1:7000","n2":"http://10.0.0.2:7000","n3":"http://10.0.0.3:7000","n4":"http://10.0.0.4:7000"}}}', NULL);
INSERT INTO clusters VALUES ('repaired', '{"version":1,"data":{"members":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n4","name":"n4","address":"10.0.0.4:7000","api_address":"http://10.0.0.4:7000","zone":null,"role":"learner","wanted_role":null}],"configs":[["n1","n2","n3"]],"revision":"af1daa0fa18a129f"}}', '{"version":1,"data":{"verdict":"ok","leader":["n1",1],"lost_leader":null,"issues":{},"quorum_loss":null,"trends":{"leader_changes":[],"versions_differ_since":null,"differing_data":{},"automatic_removals":{}},"history":{"cluster_id":null,"highest":{"at":"2027-01-04T22:56:04.017Z","term":1,"index":100,"revision":null},"voters":[{"id":"n1","name":"n1","address":"10.0.0.1:7000","api_address":"http://10.0.0.1:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n2","name":"n2","address":"10.0.0.2:7000","api_address":"http://10.0.0.2:7000","zone":null,"role":"voter","wanted_role":null},{"id":"n3","name":"n3","address":"10.0.0.3:7000","api_address":"http://10.0.0.3:7000","zone":null,"role":"voter","wanted_role":null}],"suspected":null,"rollback":null,"recovery":null,"split":null,"abandoned":[],"accepted_at":null,"earlier_ids":[]}}}', '{"version":1,"data":{"seeds":[],"told_at":"2027-01-04T22:56:04.016Z","places":{"n1":"http://10.0.0.1:7000","n2":"http://10.0.0.2:7000","n3":"http://10.0.0.3:7000","n4":"http://10.0.0.4:7000"}}}', NULL);
CREATE TABLE snapshots (
         id TEXT PRIMARY KEY,
         cluster TEXT NOT NULL,
         file TEXT,
         document TEXT NOT NULL
     ) STRICT;
CREATE TABLE restore_tests (
         id INTEGER PRIMARY KEY,
         cluster TEXT NOT NULL,
         passed INTEGER NOT NULL,
         document TEXT NOT NULL
     ) STRICT;
CREATE TABLE maintenance (
         id TEXT PRIMARY KEY,
         cluster TEXT NOT NULL,
         open INTEGER NOT NULL,
         document TEXT NOT NULL,
         requester TEXT NOT NULL
     ) STRICT;
INSERT INTO maintenance VALUES ('01a2e2ea-bbad-7713-af46-e3f67b9b5003', 'patched', 1, '{"version":1,"data":{"id":"01a2e2ea-bbad-7713-af46-e3f67b9b5003","state":"active","title":"n2 in patched","target":{"kind":"members","cluster":"patched","members":["n2"]},"duration_ms":7200000,"reason":"release","ticket":null,"holder":null,"wait_ms":null,"force":false,"expect":"nothing","boot_id":null,"members":[{"cluster":"patched","id":"n2","name":"n2","host":"10.0.0.2","machine":0,"is_neighbor":false,"instance":"n2-1","last_instance":"n2-1","presence":"running","restart":null,"reboot":null,"reboot_progress":{"was_running":false,"was_sealed":false,"outage":null,"has_stopped":false},"is_removed":false}],"requested_by":{"issuer":"local","subject":"01a2e2ea-bb7f-7360-b9ea-e605ad0f9657","name":"requester","means":"token"},"plan":null,"created_at":"2027-01-04T22:56:04.013Z","granted_at":"2027-01-04T22:56:04.169Z","until":"2027-01-05T00:56:04.169Z","released_at":null,"end_boot_id":null,"ended_at":null,"is_back":false,"waiting_for":null,"outcome":null,"warnings":["Other members also run on 10.0.0.2, and this answer does not cover them. To stop the machine, start a maintenance of the host."]}}', '{"version":1,"data":{"actor":{"issuer":"local","subject":"01a2e2ea-bb7f-7360-b9ea-e605ad0f9657","name":"requester","means":"token"},"grants":[{"role":"admin","clusters":["*"],"tags":[]}],"source":{"peer":"127.0.0.1","user_agent":"quorate-ctl/0.1.0","request_id":"63dff2db8554f8df","session":null},"emergency":null,"person":"local\n01a2e2ea-bb7f-7360-b9ea-e605ad0f9657"}}');
CREATE TABLE plans (
         id TEXT PRIMARY KEY,
         cluster TEXT NOT NULL,
         open INTEGER NOT NULL,
         document TEXT NOT NULL,
         requester TEXT NOT NULL
     ) STRICT;
INSERT INTO plans VALUES ('01a2e2ea-bc8b-7e51-9f56-2bfe7769f1a3', 'sim', 1, '{"checksum":"8fc50ed1297fce238222856db71e83b7bc341579a5106f0b5f1063da91fa2e35","data":{"after":{"leader":"n1","members":[{"changed":false,"id":"n1","in_maintenance":false,"name":"n1","role":"voter","state":"in_step","zone":null},{"changed":false,"id":"n2","in_maintenance":false,"name":"n2","role":"voter","state":"in_step","zone":null},{"changed":false,"id":"n4","in_maintenance":false,"name":"n4","role":"learner","state":"in_step","zone":null},{"changed":true,"id":"n5","in_maintenance":false,"name":"n5","role":"voter","state":"in_step","zone":null}],"quorum":{"answering":3,"configs":[["n1","n2","n5"]],"majority":2,"participating":3,"tolerates":1,"voters":3}},"approvals":null,"before":{"leader":"n1","members":[{"changed":false,"id":"n1","in_maintenance":false,"name":"n1","role":"voter","state":"in_step","zone":null},{"changed":false,"id":"n2","in_maintenance":false,"name":"n2","role":"voter","state":"in_step","zone":null},{"changed":false,"id":"n3","in_maintenance":false,"name":"n3","role":"voter","state":"in_step","zone":null},{"changed":false,"id":"n4","in_maintenance":false,"name":"n4","role":"learner","state":"in_step","zone":null}],"quorum":{"answering":3,"configs":[["n1","n2","n3"]],"majority":2,"participating":3,"tolerates":1,"voters":3}},"checks":[],"cluster":"sim","command":"quorate ctl replace sim n3 --with n5=10.0.0.5:7000 --reason ''…''","created_at":"2027-01-04T22:56:04.235Z","digest":"71075cac7053ca6ecb3af165a762b130c9b59f9c5871272bc24493a18d7ed421","digest_basis":"4fcc3fdfc8b254a58ccd57a3d9d1d4c18949542340e0a28b6e44618930ad0da2","ended_at":null,"goal":"replace","group":null,"id":"01a2e2ea-bc8b-7e51-9f56-2bfe7769f1a3","is_withdrawn":false,"lowest_tolerance":1,"member":"n3","membership":{"":{"n1":"voter","n2":"voter","n3":"voter","n4":"learner"}},"needs_approval":null,"next_steps":[],"notes":["The plan stops before any step that would lose the majority. Nothing is rolled back: a plan that stops shows how to go on or back.","After its removal, make sure that nothing starts n3 again with its old data."],"outcome":null,"reason":"release","recovery":null,"requested_by":{"issuer":"local","means":"token","name":"requester","subject":"01a2e2ea-bb7f-7360-b9ea-e605ad0f9657"},"resumed_by":null,"state":"waiting","steps":[{"attempt":0,"change":null,"claimed":false,"command":"REPLACE_WITH_START_COMMAND","detail":"Its data directory must be empty: move old data aside first. Continues by itself when 10.0.0.5:7000 accepts connections. First replace each REPLACE_WITH_… in it. Quorate fills in what [clusters.hosts] describes, but no reported name that could be harmful there.","ended_at":null,"group":null,"holds_since":null,"host":"10.0.0.5","kind":"manual","machine_task":{"action":{"is_name_chosen":true,"peers":[],"type":"join"},"attempt":0,"identity":null,"is_check":false,"job":"01a2e2ea-bc8b-7e51-9f56-2bfe7769f1a3","member":{"api_address":null,"has_open_raft_port":false,"host":"10.0.0.5","is_new":true,"name":"n5","raft_address":"10.0.0.5:7000"}},"maintenance":null,"member":"n5","member_id":"n5","needs_confirmation":false,"needs_failure":false,"started_at":"2027-01-04T22:56:04.239Z","state":"current","task":{"address":"10.0.0.5:7000","task":"start_node"},"text":"Start an empty node on 10.0.0.5","timeout_ms":3600000},{"attempt":0,"change":null,"claimed":false,"command":null,"detail":"","ended_at":null,"group":null,"holds_since":null,"host":"10.0.0.5","kind":"change","machine_task":null,"maintenance":null,"member":"n5","member_id":"n5","needs_confirmation":false,"needs_failure":false,"started_at":null,"state":"pending","task":{"address":"10.0.0.5:7000","task":"add_learner"},"text":"Add n5 as a learner","timeout_ms":600000},{"attempt":0,"change":null,"claimed":false,"command":null,"detail":"At most 1 h.","ended_at":null,"group":null,"holds_since":null,"host":"10.0.0.5","kind":"wait","machine_task":null,"maintenance":null,"member":"n5","member_id":"n5","needs_confirmation":false,"needs_failure":false,"started_at":null,"state":"pending","task":{"as_voter":false,"task":"await_sync"},"text":"Wait until n5 is in sync","timeout_ms":3600000},{"attempt":0,"change":null,"claimed":false,"command":null,"detail":"","ended_at":null,"group":null,"holds_since":null,"host":"10.0.0.5","kind":"change","machine_task":null,"maintenance":null,"member":"n5","member_id":"n5","needs_confirmation":false,"needs_failure":false,"started_at":null,"state":"pending","task":{"task":"promote"},"text":"Promote n5 to voter","timeout_ms":600000},{"attempt":0,"change":null,"claimed":false,"command":null,"detail":"","ended_at":null,"group":null,"holds_since":null,"host":"10.0.0.3","kind":"change","machine_task":null,"maintenance":null,"member":"n3","member_id":"n3","needs_confirmation":false,"needs_failure":false,"started_at":null,"state":"pending","task":{"task":"remove"},"text":"Remove n3","timeout_ms":600000},{"attempt":0,"change":null,"claimed":false,"command":"REPLACE_WITH_STOP_COMMAND","detail":"Continues by itself when it no longer runs. Some programs exit without this command. First replace each REPLACE_WITH_… in it. Quorate fills in what [clusters.hosts] describes, but no reported name that could be harmful there.","ended_at":null,"group":null,"holds_since":null,"host":"10.0.0.3","kind":"manual","machine_task":{"action":{"type":"keep_off"},"attempt":0,"identity":null,"is_check":false,"job":"","member":{"api_address":"http://10.0.0.3:7000","has_open_raft_port":false,"host":"10.0.0.3","is_new":false,"name":"n3","raft_address":"10.0.0.3:7000"}},"maintenance":null,"member":"n3","member_id":"n3","needs_confirmation":false,"needs_failure":false,"started_at":null,"state":"pending","task":{"task":"stop_node"},"text":"Stop n3 on 10.0.0.3","timeout_ms":3600000}],"ticket":null,"title":"Replace n3 in sim","waiting_for":"Start an empty node on 10.0.0.5.","with":["n5=10.0.0.5:7000"]},"version":1}', '{"version":1,"data":{"actor":{"issuer":"local","subject":"01a2e2ea-bb7f-7360-b9ea-e605ad0f9657","name":"requester","means":"token"},"grants":[{"role":"admin","clusters":["*"],"tags":[]}],"source":{"peer":"127.0.0.1","user_agent":"quorate-ctl/0.1.0","request_id":"7fe78611a42527b2","session":null},"emergency":null,"person":"local\n01a2e2ea-bb7f-7360-b9ea-e605ad0f9657"}}');
CREATE TABLE unreadable_work (
        kind TEXT NOT NULL,
        id TEXT NOT NULL,
        cluster TEXT NOT NULL,
        recorded INTEGER NOT NULL,
        PRIMARY KEY (id, cluster)
     ) STRICT;
CREATE TABLE break_glass (
         hash TEXT PRIMARY KEY,
         reason TEXT NOT NULL,
         made_by TEXT NOT NULL,
         expires_at INTEGER NOT NULL,
         used_at INTEGER
     ) STRICT;
CREATE TABLE passkeys (
         id TEXT PRIMARY KEY,
         credential TEXT NOT NULL UNIQUE,
         person TEXT NOT NULL,
         name TEXT NOT NULL,
         key BLOB NOT NULL,
         counter INTEGER NOT NULL,
         created_at INTEGER NOT NULL,
         last_used INTEGER
     ) STRICT;
CREATE TABLE external_users (
         person TEXT PRIMARY KEY,
         member_of TEXT NOT NULL,
         seen_at INTEGER NOT NULL
     ) STRICT;
CREATE TABLE log_anchor (
         id INTEGER PRIMARY KEY CHECK (id = 1),
         checkpoint TEXT,
         generation INTEGER NOT NULL
     ) STRICT;
INSERT INTO log_anchor VALUES (1, 'quorate-audit/released-data
7
qNA+Pzy6CKMWdIXna5LjuPhk86e4uCmW395Ota+xywY=

— quorate-audit/released-data d5NV+aMTQGomCfgjQQDgUwNsvrTe82z48T5BCfmnMUWnXUCKY5qzmZ+DMfN1jOUo21hqMEoD1Kha5gLnMWktZyF3tgI=
', 2);
CREATE TABLE notification_receivers (
         name TEXT PRIMARY KEY,
         state TEXT NOT NULL
     ) STRICT;
CREATE TABLE notification_deliveries (
         name TEXT PRIMARY KEY,
         destination TEXT NOT NULL,
         accepted_at TEXT
     ) STRICT;
CREATE TABLE policies (
         name TEXT PRIMARY KEY,
         state TEXT NOT NULL
     ) STRICT;
INSERT INTO policies VALUES ('repaired', '{"version":1,"data":{"pause":{"by":"requester","reason":"release","is_for_all":false},"resumed":[]}}');
CREATE TABLE schedules (
         name TEXT PRIMARY KEY,
         state TEXT NOT NULL
     ) STRICT;
CREATE INDEX links_by_account ON links (account);
CREATE INDEX sessions_by_account ON sessions (account);
CREATE UNIQUE INDEX one_live_token_per_name ON tokens (name) WHERE revoked_at IS NULL;
CREATE INDEX tokens_by_name ON tokens (name);
CREATE INDEX revoked_tokens ON tokens (revoked_at, creator) WHERE revoked_at IS NOT NULL;
CREATE INDEX changes_by_cluster ON changes (cluster, id);
CREATE INDEX changes_by_intent ON changes (cluster, intent_seq);
CREATE INDEX unknown_changes ON changes (id) WHERE state = 'unknown';
CREATE UNIQUE INDEX one_open_change_per_slot ON changes (cluster, slot) WHERE final = 0;
CREATE INDEX idempotency_by_change ON idempotency (change);
CREATE INDEX idempotency_by_id ON idempotency (id);
CREATE INDEX events_by_cluster ON events (cluster, id, at, kind);
CREATE INDEX cluster_states_by_cluster ON cluster_states (cluster, at);
CREATE INDEX snapshots_by_cluster ON snapshots (cluster, id);
CREATE INDEX snapshots_with_file ON snapshots (id) WHERE file IS NOT NULL;
CREATE INDEX restore_tests_by_cluster ON restore_tests (cluster, id);
CREATE INDEX maintenance_by_cluster ON maintenance (cluster, id);
CREATE INDEX open_maintenance ON maintenance (id) WHERE open = 1;
CREATE INDEX plans_by_cluster ON plans (cluster, id);
CREATE INDEX open_plans ON plans (id) WHERE open = 1;
CREATE INDEX passkeys_by_person ON passkeys (person);
COMMIT;
