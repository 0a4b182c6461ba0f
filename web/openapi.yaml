# Generated from the routes in this folder and the types in api; see openapi_test.go.
openapi: 3.1.0
info:
  title: Weir
  version: v1
  description: "The HTTP API of a cluster. Fields may be added to responses, but none is removed or changes its meaning. Times are microseconds since 1970, unless their name ends with _ms. Every error has the form of ErrorBody. A follower forwards requests to the leader, or redirects to it with status 307."
security:
  - token: []
paths:
  /v1/health:
    get:
      operationId: health
      summary: "Check whether this server is healthy"
      security: []
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}
        "503":
          description: It can't
          content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/openapi.yaml:
    get:
      operationId: openapi
      summary: "Get this OpenAPI document"
      security: []
      responses:
        "200":
          description: OK
          content: {application/yaml: {schema: {type: string}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/login:
    post:
      operationId: logIn
      summary: "Log in: store a token in an HttpOnly cookie, which the browser sends with later requests"
      security: []
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Login"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Caller"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/logout:
    post:
      operationId: logOut
      summary: "Log out: remove the token cookie"
      description: "Requires a token with the role read."
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Caller"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/caller:
    get:
      operationId: getCaller
      summary: "Get the caller's name and role"
      description: "Requires a token with the role read."
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Caller"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/leader:
    get:
      operationId: leader
      summary: "Get the current leader"
      description: "Requires a token with the role read."
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/LeaderInfo"}}}
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: moveLeader
      summary: "Transfer the leadership to another server"
      description: "Requires a token with the role admin."
      parameters:
        - {name: to, in: query, description: "the name or id of the server; default any healthy one", schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/cluster:
    get:
      operationId: getClusterHealth
      summary: "Get the number of failures that the cluster tolerates, and the health of its servers"
      description: "Requires a token with the role read."
      parameters:
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/HealthCluster"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/members:
    get:
      operationId: listMembers
      summary: "List the gossip members"
      description: "Requires a token with the role read."
      parameters:
        - {name: limit, in: query, description: "maximum number of items, 1 to 1000; default 100", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next field of the previous page", schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/MemberList"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs:
    get:
      operationId: listJobs
      summary: "List jobs, including those that have ended"
      description: "Requires a token with the role read."
      parameters:
        - {name: limit, in: query, description: "maximum number of items, 1 to 1000; default 100", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next field of the previous page", schema: {type: string}}
        - {name: wait, in: query, description: "long polling: respond when the index is greater than this value, or after wait_for", schema: {type: integer}}
        - {name: wait_for, in: query, description: "how long to wait, such as 10s; default 30s, at most 60s", schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/JobList"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: submitJob
      summary: "Submit a job, or a new version of a job"
      description: "Requires a token with the role submit."
      parameters:
        - {name: dry_run, in: query, description: "report what would happen without changing anything", schema: {type: boolean}}
        - {name: request, in: query, description: "an idempotency key: a submission that is sent again with the same key is applied only once", schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/JobSpec"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Submitted"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}:
    get:
      operationId: getJob
      summary: "Get a job and its executors"
      description: "Requires a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: wait, in: query, description: "long polling: respond when the index is greater than this value, or after wait_for", schema: {type: integer}}
        - {name: wait_for, in: query, description: "how long to wait, such as 10s; default 30s, at most 60s", schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/JobInfo"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: deleteJob
      summary: "Delete an ended job; its savepoints remain, and so do checkpoints outside weir://"
      description: "Requires a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/graph:
    get:
      operationId: getGraph
      summary: "Get a job's execution plan"
      description: "Requires a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/JobGraph"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/stats:
    get:
      operationId: getStats
      summary: "Get a job's current metrics"
      description: "Requires a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/JobStats"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/history:
    get:
      operationId: getHistory
      summary: "Get a job's metrics for the last hour"
      description: "Requires a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/JobHistory"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/events:
    get:
      operationId: listEvents
      summary: "List a job's events"
      description: "Requires a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: limit, in: query, description: "maximum number of items, 1 to 1000; default 100", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next field of the previous page", schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/JobEventList"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/events/stream:
    get:
      operationId: streamEvents
      summary: "Stream a job's past and new events until it has ended"
      description: "Requires a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: cursor, in: query, description: "start after this sequence number", schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: "One line of JSON per item. Empty lines are keep-alives. An error that occurs after the first line is sent as the last line"
          content: {application/x-ndjson: {schema: {$ref: "#/components/schemas/JobEvent"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/logs:
    get:
      operationId: readLogs
      summary: "Read the logs of a job's executors"
      description: "Requires a token with the role data."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: alloc, in: query, description: "only the log of this executor", schema: {type: string}}
        - {name: stream, in: query, description: "only stdout or stderr", schema: {type: string}}
        - {name: tail, in: query, description: "maximum number of lines per executor, 0 to 10000; default 200", schema: {type: integer}}
        - {name: follow, in: query, description: "follow new lines until the job has ended", schema: {type: boolean}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: "One line of JSON per item. Empty lines are keep-alives. An error that occurs after the first line is sent as the last line"
          content: {application/x-ndjson: {schema: {$ref: "#/components/schemas/LogLine"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/profile:
    get:
      operationId: profileJob
      summary: "Profile an executor of a job, for go tool pprof"
      description: "Requires a token with the role admin."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: kind, in: query, description: "cpu, trace, heap, allocs, goroutine, mutex, block or threadcreate; default cpu", schema: {type: string}}
        - {name: seconds, in: query, description: "sampling duration in seconds, 1 to 120; default 10", schema: {type: integer}}
        - {name: alloc, in: query, description: "the executor to profile; default the job's coordinator", schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/flame:
    get:
      operationId: getFlame
      summary: "Get a flame graph of an operator's tasks"
      description: "Requires a token with the role admin."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: operator, in: query, description: "the id of the operator", schema: {type: string}}
        - {name: seconds, in: query, description: "sampling duration in seconds, 1 to 120; default 10", schema: {type: integer}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Flame"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/subtasks:
    get:
      operationId: listSubtasks
      summary: "The metrics of each subtask of an operator"
      description: "Requires a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: operator, in: query, description: "the ID of the operator", schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/SubtaskList"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/checkpoints/history:
    get:
      operationId: getCheckpointHistory
      summary: "The recent checkpoints of a running job with their timing, including pending and aborted ones"
      description: "Requires a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/CheckpointHistory"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/states:
    get:
      operationId: listStates
      summary: "List the keyed states of a running job, with their types"
      description: "Requires a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StateList"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/state:
    get:
      operationId: getState
      summary: "Get the value of one key from a running job's state"
      description: "Requires a token with the role data."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: state, in: query, description: "OPERATOR/NAME as returned by listStates, or either part if that is unambiguous", schema: {type: string}}
        - {name: key, in: query, description: "the key: a string as plain text, any other type as JSON", schema: {type: string}}
        - {name: map_key, in: query, description: "for map state, return only the value of this map key; default all", schema: {type: string}}
        - {name: namespace, in: query, description: "for state with several values per key, return only the value in this namespace, such as a window", schema: {type: string}}
        - {name: at, in: query, description: "now (the default) for the current value, or epoch for the value as of the latest completed checkpoint", schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StateAnswer"}}}
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: getStates
      summary: "Get the values of many keys from a running job's states, optionally all as of one checkpoint"
      description: "Requires a token with the role data."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/StateQuery"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StateAnswer"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/state/calls:
    get:
      operationId: callStates
      summary: "Open a connection for high-rate state queries, as used by the Go client"
      description: "Requires a token with the role data."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/vnd.weir.state: {schema: {type: string}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/objects:
    post:
      operationId: connectObjects
      summary: "Open a connection to the objects at weir://, as used by the weir command"
      description: "Requires a token with the role data."
      responses:
        "200":
          description: OK
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/state/scan:
    get:
      operationId: scanState
      summary: "Scan the entries of a state as of the latest checkpoint, page by page"
      description: "Requires a token with the role data."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: state, in: query, description: "OPERATOR/NAME as returned by listStates, or either part if that is unambiguous", schema: {type: string}}
        - {name: limit, in: query, description: "maximum number of entries, 1 to 10000; default 100", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next field of the previous page; all pages then read the same checkpoint", schema: {type: string}}
        - {name: from, in: query, description: "inclusive lower bound, in the sort order of the key type: a string as plain text, any other type as JSON; later pages use the range of the first", schema: {type: string}}
        - {name: to, in: query, description: "exclusive upper bound of the keys", schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StateAnswer"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/sample:
    get:
      operationId: sampleRecords
      summary: "Sample the records on an edge of a job's graph"
      description: "Requires a token with the role data."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: edge, in: query, description: "the id of the edge in the job's graph", schema: {type: string}}
        - {name: records, in: query, description: "maximum number of records, 1 to 200; default 20", schema: {type: integer}}
        - {name: seconds, in: query, description: "maximum sampling time in seconds, 1 to 60; default 2", schema: {type: integer}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Sample"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/checkpoints:
    get:
      operationId: listCheckpoints
      summary: "List a job's retained checkpoints"
      description: "Requires a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: limit, in: query, description: "maximum number of items, 1 to 1000; default 100", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next field of the previous page", schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/CheckpointList"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/savepoints:
    get:
      operationId: listSavepoints
      summary: "List a job's savepoints"
      description: "Requires a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: limit, in: query, description: "maximum number of items, 1 to 1000; default 100", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next field of the previous page", schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/CheckpointList"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/stop:
    post:
      operationId: stopJob
      summary: "Stop a job's sources and let it drain"
      description: "Requires a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/cancel:
    post:
      operationId: cancelJob
      summary: "Cancel a job immediately"
      description: "Requires a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/save:
    post:
      operationId: saveJob
      summary: "Take a savepoint; with stop, also stop the job"
      description: "Requires a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/SaveRequest"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/restart:
    post:
      operationId: restartJob
      summary: "Restart a job from its latest checkpoint"
      description: "Requires a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/rollback:
    post:
      operationId: rollbackJob
      summary: "Roll back a job to an earlier version, which resumes from the latest checkpoint"
      description: "Requires a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/RollbackRequest"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/rescale:
    post:
      operationId: rescaleJob
      summary: "Change the parallelism of a job"
      description: "Requires a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/RescaleRequest"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/schedules:
    get:
      operationId: listSchedules
      summary: "List the cron schedules, each with its latest run"
      description: "Requires a token with the role read."
      parameters:
        - {name: limit, in: query, description: "maximum number of items, 1 to 1000; default 100", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next field of the previous page", schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/ScheduleList"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: setSchedule
      summary: "Create or replace the cron schedule of a job"
      description: "Requires a token with the role submit."
      parameters:
        - {name: dry_run, in: query, description: "validate the request without changing anything", schema: {type: boolean}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/ScheduleSpec"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Scheduled"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/schedules/{job}:
    get:
      operationId: getSchedule
      summary: "Get a schedule and its run history"
      description: "Requires a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: wait, in: query, description: "long polling: respond when the index is greater than this value, or after wait_for", schema: {type: integer}}
        - {name: wait_for, in: query, description: "how long to wait, such as 10s; default 30s, at most 60s", schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/ScheduleInfo"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: deleteSchedule
      summary: "Delete a schedule and its run history"
      description: "Requires a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/schedules/{job}/pause:
    post:
      operationId: pauseSchedule
      summary: "Pause a schedule"
      description: "Requires a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/schedules/{job}/resume:
    post:
      operationId: resumeSchedule
      summary: "Resume a paused schedule"
      description: "Requires a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/schedules/{job}/run:
    post:
      operationId: runSchedule
      summary: "Start a run of a schedule now"
      description: "Requires a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/RunRequest"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/sql:
    post:
      operationId: runSQL
      summary: "Run SQL on this server for the duration of the request, and return the result"
      description: "Requires a token with the role submit."
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/SQLRequest"}}}
      responses:
        "200":
          description: "One line of JSON per item. Empty lines are keep-alives. An error that occurs after the first line is sent as the last line"
          content: {application/x-ndjson: {schema: {$ref: "#/components/schemas/SQLView"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/artifacts/{hash}:
    get:
      operationId: getArtifact
      summary: "Check whether a program has been uploaded"
      description: "Requires a token with the role read."
      parameters:
        - {name: hash, in: path, required: true, schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/ArtifactInfo"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
    put:
      operationId: putArtifact
      summary: "Upload a program; the hash in the path must be the hash of the body"
      description: "Requires a token with the role submit."
      parameters:
        - {name: hash, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/octet-stream: {schema: {type: string, format: binary}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/ArtifactInfo"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/nodes:
    get:
      operationId: listNodes
      summary: "List the agents, as the leader sees them"
      description: "Requires a token with the role read."
      parameters:
        - {name: limit, in: query, description: "maximum number of items, 1 to 1000; default 100", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next field of the previous page", schema: {type: string}}
        - {name: wait, in: query, description: "long polling: respond when the index is greater than this value, or after wait_for", schema: {type: integer}}
        - {name: wait_for, in: query, description: "how long to wait, such as 10s; default 30s, at most 60s", schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/NodeList"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/nodes/{node}:
    get:
      operationId: getNode
      summary: "Get an agent"
      description: "Requires a token with the role read."
      parameters:
        - {name: node, in: path, required: true, schema: {type: string}}
        - {name: wait, in: query, description: "long polling: respond when the index is greater than this value, or after wait_for", schema: {type: integer}}
        - {name: wait_for, in: query, description: "how long to wait, such as 10s; default 30s, at most 60s", schema: {type: string}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/NodeInfo"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: removeNode
      summary: "Remove a dead or drained agent from the cluster permanently"
      description: "Requires a token with the role admin."
      parameters:
        - {name: node, in: path, required: true, schema: {type: string}}
        - {name: force, in: query, description: "remove the agent even if the streams need its replicas, which can lose records", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/nodes/{node}/drain:
    post:
      operationId: drainNode
      summary: "Drain an agent: stop scheduling on it and move its jobs"
      description: "Requires a token with the role admin."
      parameters:
        - {name: node, in: path, required: true, schema: {type: string}}
        - {name: deadline, in: query, description: "after this long, such as 90s or 10m, stop executors that could not be moved; default never", schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/nodes/{node}/undrain:
    post:
      operationId: undrainNode
      summary: "Allow scheduling on a drained agent again"
      description: "Requires a token with the role admin."
      parameters:
        - {name: node, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /metrics:
    get:
      operationId: metrics
      summary: "Get the metrics of this agent and its executors, for Prometheus"
      description: "Requires a token with the role read."
      responses:
        "200":
          description: OK
          content: {text/plain: {schema: {type: string}}}
        default:
          $ref: "#/components/responses/Error"
  /debug/pprof:
    get:
      operationId: profiles
      summary: "List the available profiles of this agent"
      description: "Requires a token with the role admin."
      responses:
        "200":
          description: OK
          content: {text/plain: {schema: {type: string}}}
        default:
          $ref: "#/components/responses/Error"
  /debug/pprof/{kind}:
    get:
      operationId: profile
      summary: "Profile this agent, for go tool pprof; the kind profile is the CPU profile"
      description: "Requires a token with the role admin."
      parameters:
        - {name: kind, in: path, required: true, schema: {type: string}}
        - {name: seconds, in: query, description: "sampling duration in seconds, 1 to 120; default 10", schema: {type: integer}}
        - {name: debug, in: query, description: "accepted and ignored: there is only one format", schema: {type: integer}}
      responses:
        "200":
          description: OK
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/audit:
    get:
      operationId: readAudit
      summary: "Read the audit log of all servers: the latest changes, SQL statements, data access and rejected requests"
      description: "Requires a token with the role admin."
      parameters:
        - {name: limit, in: query, description: "maximum number of entries, 1 to 1000; default 100", schema: {type: integer}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/AuditList"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/gossip/keys:
    get:
      operationId: listGossipKeys
      summary: "List the gossip encryption keys and the agents that have them"
      description: "Requires a token with the role admin."
      parameters:
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/GossipKeyList"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/gossip/keys/add:
    post:
      operationId: addGossipKey
      summary: "Add a gossip key to all agents, so that they can decrypt with it"
      description: "Requires a token with the role admin."
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/GossipKeyRequest"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/GossipKeyList"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/gossip/keys/use:
    post:
      operationId: useGossipKey
      summary: "Make all agents encrypt with a gossip key that they all have"
      description: "Requires a token with the role admin."
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/GossipKeyRequest"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/GossipKeyList"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/gossip/keys/remove:
    post:
      operationId: removeGossipKey
      summary: "Remove an unused gossip key from all agents"
      description: "Requires a token with the role admin."
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/GossipKeyRequest"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/GossipKeyList"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/storage-move:
    post:
      operationId: moveStorage
      summary: "Start or cancel a move of the databases or of a job's checkpoints to another storage"
      description: "Requires a token with the role admin."
      parameters:
        - {name: dry_run, in: query, description: "only check that the move can begin", schema: {type: boolean}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/StorageRequest"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StorageMove"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
    get:
      operationId: getStorageMove
      summary: "Get the progress of the latest move"
      description: "Requires a token with the role read."
      parameters:
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StorageMove"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/backup:
    post:
      operationId: backupCluster
      summary: "Download a backup of the whole cluster; if it fails midway, the trailer Weir-Error gives the reason"
      description: "Requires a token with the role admin."
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/BackupRequest"}}}
      responses:
        "200":
          description: OK
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/backup-status:
    get:
      operationId: getBackupStatus
      summary: "Get the state of the scheduled backups"
      description: "Requires a token with the role read."
      parameters:
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/BackupStatus"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/resume-after-restore:
    post:
      operationId: resumeAfterRestore
      summary: "Run a restored job again, although the targets of its sinks are ahead of the backup"
      description: "Requires a token with the role admin."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/streams:
    get:
      operationId: listStreams
      summary: "List the stored streams"
      description: "Requires a token with the role read."
      parameters:
        - {name: limit, in: query, description: "maximum number of items, 1 to 1000; default 100", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next field of the previous page", schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamList"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}:
    get:
      operationId: getStream
      summary: "Get a stream and the offsets of its partitions"
      description: "Requires a token with the role read."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
        - {name: partial, in: query, description: "succeed even if some partitions are offline, and include the stream's moves", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamInfo"}}}
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: createStream
      summary: "Create a stream"
      description: "Requires a token with the role submit, or with the grant create."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/StreamSpec"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamInfo"}}}
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: deleteStream
      summary: "Delete a stream, with its records and committed offsets"
      description: "Requires a token with the role admin, or with the grant manage."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
        - {name: id, in: query, description: "delete the stream only if it has this ID", schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}/alter:
    post:
      operationId: alterStream
      summary: "Change the settings of a stream, or add partitions"
      description: "Requires a token with the role admin, or with the grant manage."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/StreamSpec"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamInfo"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}/truncate:
    post:
      operationId: truncateStream
      summary: "Delete the records before some offsets"
      description: "Requires a token with the role admin, or with the grant manage."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/StreamPositions"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamInfo"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}/offsets:
    get:
      operationId: getStreamOffsets
      summary: "Get, for each partition, the offset of the first record at or after a time, or its end"
      description: "Requires a token with the role read."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
        - {name: time_ms, in: query, description: "the time in Unix milliseconds; required", schema: {type: integer}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamPositions"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}/produce:
    post:
      operationId: produceRecords
      summary: "Append records atomically, and get their offsets once they are durable"
      description: "Requires a token with the role submit, or with the grant produce."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/StreamProduce"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamPositions"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}/fetch:
    post:
      operationId: fetchRecords
      summary: "Read records, or wait for new ones"
      description: "Requires a token with the role data, or with the grant consume."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/StreamFetch"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamFetched"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}/version:
    post:
      operationId: pinStreamVersion
      summary: "Resolve a version of a stream into splits, and pin it against retention"
      description: "Requires a token with the role data, or with the grant consume."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/StreamVersionRequest"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamVersion"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}/read:
    post:
      operationId: readBatches
      summary: "Read record batches in Kafka's format, or wait for new ones"
      description: "Requires a token with the role data, or with the grant consume."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/StreamRead"}}}
      responses:
        "200":
          description: OK
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}/commit:
    post:
      operationId: commitBatches
      summary: "Append record batches to this and other streams atomically, with commit markers"
      description: "Requires a token with the role submit, or with the grant produce."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/octet-stream: {schema: {type: string, format: binary}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}/mirror:
    post:
      operationId: mirrorBatches
      summary: "Append record batches with their own offsets to a mirror stream"
      description: "Requires a token with the role submit, or with the grant produce."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/octet-stream: {schema: {type: string, format: binary}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}/hold:
    post:
      operationId: holdStream
      summary: "Create, advance or release the hold of a source on a stream's records"
      description: "Requires a token with the role admin, or with the grant manage."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/StreamHoldRequest"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamInfo"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/stream-holds:
    get:
      operationId: listStreamHolds
      summary: "List the holds of all streams, or wait for a change"
      description: "Requires a token with the role read."
      parameters:
        - {name: after, in: query, description: "wait for up to 20 seconds while the holds have this version", schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamHoldList"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/stream-status:
    get:
      operationId: getStreamStatus
      summary: "Get the brokers with their load, the moves, and the state of the replicas"
      description: "Requires a token with the role read."
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamStatus"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/consumer-groups:
    get:
      operationId: listConsumerGroups
      summary: "List the consumer groups with their lag"
      description: "Requires a token with the role read."
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamGroupList"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/consumer-group:
    get:
      operationId: getConsumerGroup
      summary: "Get a consumer group's offset and lag in each partition"
      description: "Requires a token with the role read."
      parameters:
        - {name: group, in: query, description: "the name of the consumer group; required", schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamGroup"}}}
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: deleteConsumerGroup
      summary: "Delete the committed offsets of a group without members"
      description: "Requires a token with the role data, or with the grant group."
      parameters:
        - {name: group, in: query, description: "the name of the consumer group; required", schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/consumer-group/reset:
    post:
      operationId: resetConsumerGroup
      summary: "Set the committed offsets of a group without members"
      description: "Requires a token with the role data, or with the grant group."
      parameters:
        - {name: group, in: query, description: "the name of the consumer group; required", schema: {type: string}}
        - {name: stream, in: query, description: "the stream, which the token must be allowed to consume; required", schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/StreamPositions"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamGroup"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/stream-backup:
    get:
      operationId: backupStreams
      summary: "Download a consistent backup of all streams; if it fails midway, the trailer Weir-Error gives the reason"
      description: "Requires a token with the role admin."
      responses:
        "200":
          description: OK
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/stream-spread:
    post:
      operationId: spreadStreams
      summary: "Let all brokers lead partitions; the cluster can then no longer be downgraded"
      description: "Requires a token with the role admin."
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}/reassign:
    post:
      operationId: reassignPartitions
      summary: "Move partitions to another broker, or cancel their moves"
      description: "Requires a token with the role admin."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/StreamReassignment"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamInfo"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}/leaders:
    get:
      operationId: getPartitionLeaders
      summary: "Get the addresses of the brokers that lead a stream's partitions"
      description: "Requires a token with the role read."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamLeaders"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/stream-broker:
    get:
      operationId: getBrokerIdentity
      summary: "Get the id of this broker's agent"
      security: []
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StreamIdentity"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}/leader-read:
    post:
      operationId: readFromLeader
      summary: "Read record batches of partitions that this broker leads"
      description: "Requires a token with the role data, or with the grant consume."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
        - {name: shard, in: query, description: "the shard that leads the partitions; required", schema: {type: integer}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/StreamRead"}}}
      responses:
        "200":
          description: OK
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}/upload:
    post:
      operationId: uploadBatches
      summary: "Give this broker record batches that a later commit appends"
      description: "Requires a token with the role submit, or with the grant produce."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
        - {name: shard, in: query, description: "the shard that leads the partitions; required", schema: {type: integer}}
      requestBody:
        required: true
        content: {application/octet-stream: {schema: {type: string, format: binary}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/database/catalog:
    get:
      operationId: getCatalog
      summary: "List the databases of the SQL server, with the lineage, state, size and cost of their objects"
      description: "Requires a token with the role read."
      parameters:
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Catalog"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/database/query:
    post:
      operationId: queryDatabase
      summary: "Run SQL in a database, and return the result; statements that change something require the role submit"
      description: "Requires a token with the role data."
      parameters:
        - {name: omit_tables, in: query, description: "do not list the tables, which is slow if many streams have a schema", schema: {type: boolean}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/DatabaseQuery"}}}
      responses:
        "200":
          description: "One line of JSON per item. Empty lines are keep-alives. An error that occurs after the first line is sent as the last line"
          content: {application/x-ndjson: {schema: {$ref: "#/components/schemas/SQLView"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/database/session:
    get:
      operationId: openDatabaseSession
      summary: "Turn this connection into one of the PostgreSQL protocol, with Upgrade: postgresql; the password is the token"
      description: "Requires a token with the role data."
      responses:
        "200":
          description: OK
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/endpoints:
    get:
      operationId: getEndpoints
      summary: "Get this server's addresses for Kafka, PostgreSQL and HTTP clients"
      description: "Requires a token with the role read."
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/InspectEndpoints"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/lineage:
    get:
      operationId: getLineage
      summary: "List the jobs, sources and sinks that read and write each stream"
      description: "Requires a token with the role read."
      parameters:
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/InspectLineage"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/database/object:
    get:
      operationId: getDatabaseObject
      summary: "Get the columns and operators of a table, source, view or sink"
      description: "Requires a token with the role read."
      parameters:
        - {name: database, in: query, description: "the name of the database; required", schema: {type: string}}
        - {name: id, in: query, description: "the object's id in the catalog; required", schema: {type: integer}}
        - {name: stale, in: query, description: "allow a stale read from this server, even if it is not the leader", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/InspectObject"}}}
        "307":
          description: Redirect to the leader, whose URL is in the Location header
        default:
          $ref: "#/components/responses/Error"
  /v1/database/watch:
    post:
      operationId: watchDatabase
      summary: "Repeat one read-only query, and return its result whenever that has changed"
      description: "Requires a token with the role data."
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/DatabaseQuery"}}}
      responses:
        "200":
          description: "One line of JSON per item. Empty lines are keep-alives. An error that occurs after the first line is sent as the last line"
          content: {application/x-ndjson: {schema: {$ref: "#/components/schemas/SQLView"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/streams/{stream}/search:
    post:
      operationId: searchRecords
      summary: "Find records, and decode them with the schema registry"
      description: "Requires a token with the role data, or with the grant consume."
      parameters:
        - {name: stream, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/InspectSearch"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/InspectFound"}}}
        default:
          $ref: "#/components/responses/Error"
components:
  securitySchemes:
    token:
      type: http
      scheme: bearer
      description: "Create a token with weir token create. Each role includes the permissions of those before it: read, data, submit, admin."
  responses:
    Error:
      description: "The request failed; the HTTP status corresponds to the error code"
      content: {application/json: {schema: {$ref: "#/components/schemas/ErrorBody"}}}
  schemas:
    AgentProblem:
      description: "AgentProblem is an error on one agent."
      type: object
      properties:
        agent:
          type: string
        error:
          type: string
      required: [agent, error]
    Alloc:
      description: "Alloc is an allocation: one executor that is assigned to an agent."
      type: object
      properties:
        id:
          type: string
        job:
          type: string
        node:
          type: string
        version:
          description: "Version is the version of the job."
          type: integer
        coordinator:
          type: boolean
        slots:
          type: integer
        term:
          description: "Term increases with each new coordinator of the job. It is a fencing token: a process that has seen a higher term rejects a lower one."
          type: integer
        try:
          description: "Try is the number of consecutive executor failures of the job when this executor was started. It determines the backoff before the next one is started, and when the scheduler gives up."
          type: integer
        stop:
          description: "Stop asks the agent to stop the executor."
          type: boolean
      required: [id, job, node, version, coordinator, slots, term]
    AllocInfo:
      description: "AllocInfo is one executor of a job, with the status that its agent reports."
      type: object
      properties:
        alloc:
          $ref: "#/components/schemas/Alloc"
        status:
          $ref: "#/components/schemas/AllocStatus"
        node_name:
          type: string
        created:
          description: "Created is in microseconds since 1970."
          type: integer
      required: [alloc, status, node_name, created]
    AllocStatus:
      description: "AllocStatus is an executor's status, as reported by its agent."
      type: object
      properties:
        alloc:
          type: string
        state:
          type: string
          enum: [pending, running, ended, failed, lost]
        pid:
          type: integer
        data:
          description: "Data is the address of the executor's shuffle service, and Control is the RPC address of a coordinator."
          type: string
        control:
          type: string
        exit:
          description: "Exit is a human-readable description of how the executor exited: its exit code or signal, and its last output."
          type: string
        exit_code:
          type: integer
        lines:
          type: array
          items: {type: string}
        job_report:
          description: "Job is a coordinator's report on its job, or nil if nothing has changed."
          $ref: "#/components/schemas/JobReport"
        summary:
          description: "Summary is the ended executor's part of the job's JobSummary, as JSON. Only agents send it; responses never contain it."
          type: string
      required: [alloc, state]
    ArtifactInfo:
      description: "ArtifactInfo describes an uploaded program."
      type: object
      properties:
        hash:
          description: "Hash is \"sha256:\" and 64 hex digits."
          type: string
        size:
          type: integer
      required: [hash, size]
    AuditEntry:
      description: "AuditEntry is an entry of a server's audit log: a request that changed something, ran SQL or read data, or that failed authentication or authorization."
      type: object
      properties:
        time:
          description: "in microseconds since 1970"
          type: integer
        server:
          description: "the name of the server that recorded it"
          type: string
        request:
          description: "Request is the request's sequence number on that server."
          type: integer
        what:
          description: "What is the operationId of the request."
          type: string
        about:
          description: "About is the job, agent or program that the request concerns; Detail describes what was requested."
          type: string
        detail:
          type: string
        who:
          description: "Who is the name of the token, and Role is its role. Both are empty for an unknown token."
          type: string
        role:
          type: string
        from:
          description: "From is the client's address, and Certificate is the name in its certificate."
          type: string
        certificate:
          type: string
        forwarded_for:
          description: "ForwardedFor is the client address reported by the server that forwarded the request, if any. ForwardedTo is the server to which the request was forwarded."
          type: string
        forwarded_to:
          type: string
        result:
          description: "Result is ok, or the code of an error; Error is its message."
          type: string
        error:
          type: string
      required: [time, server, request, what, from, result]
    AuditList:
      description: "AuditList holds the latest audit log entries of all servers, oldest first."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/AuditEntry"}
        missing:
          description: "Missing lists the servers that could not be reached."
          type: array
          items: {type: string}
      required: [items]
    Autoscale:
      description: "Autoscale configures the autoscaler: the bounds within which the leader adjusts a job's parallelism from its metrics, and how it does so. Fields that are 0 use their defaults."
      type: object
      properties:
        min:
          type: integer
        max:
          type: integer
        utilization:
          description: "Utilization is the target fraction of time that subtasks are busy. Default 0.7."
          type: number
        up_after:
          description: "UpAfter is how long a higher parallelism must be needed before scaling up, DownAfter how long a lower one must be sufficient before scaling down, and Settle how long metrics are ignored after a change. All are in microseconds; the defaults are 15 s, 5 min and 30 s."
          type: integer
        down_after:
          type: integer
        settle:
          type: integer
        dry_run:
          description: "DryRun makes the autoscaler report its decisions as events without applying them."
          type: boolean
      required: [min, max]
    AutoscaleInfo:
      description: "AutoscaleInfo is a decision of the autoscaler, with its reason."
      type: object
      properties:
        time:
          description: "Time is when the decision was made, in microseconds since 1970."
          type: integer
        decision:
          description: "Decision is a human-readable line that states whether the job is rescaled, to which parallelism, and why."
          type: string
        figures:
          description: "Figures holds the measurements of each chain. Only the leader returns them."
          type: array
          items: {type: string}
      required: [time, decision]
    BackupFile:
      description: "File is the beginning of a file that the client has."
      type: object
      properties:
        name:
          type: string
        version:
          description: "Version is the one that the archive has stated."
          type: string
        size:
          description: "Size is the stable size that the archive has stated."
          type: integer
        tail_size:
          description: "TailSize is the number of the last bytes that TailChecksum covers, at most 4,096."
          type: integer
        tail_checksum:
          description: "TailChecksum is their CRC-32C."
          type: integer
      required: [name, size]
    BackupRequest:
      description: "Request asks for a backup."
      type: object
      properties:
        have:
          description: "Have describes the files of an earlier backup. The archive omits the bytes that they still have in common with the cluster."
          type: array
          items: {$ref: "#/components/schemas/BackupFile"}
        exclude_jobs:
          description: "ExcludeJobs names the jobs and schedules that the backup omits."
          type: array
          items: {type: string}
    BackupStatus:
      description: "Status describes the scheduled backups. Times are in microseconds since 1970."
      type: object
      properties:
        location:
          description: "Location is backup.location without its query. It is absent if no backups are scheduled."
          type: string
        interval_seconds:
          description: "IntervalSeconds is backup.interval."
          type: number
        number:
          description: "Number is that of the latest complete backup, if there is one."
          type: integer
        time:
          description: "Time is the moment that the latest backup has saved."
          type: integer
        bytes:
          description: "Bytes is its size."
          type: integer
        new_bytes:
          description: "NewBytes is the part of it that the backup before it lacked."
          type: integer
        copied_bytes:
          description: "CopiedBytes is the progress of the backup that is running."
          type: integer
        expected_bytes:
          description: "ExpectedBytes is what that backup has to copy."
          type: integer
        problem:
          description: "Problem is the error of the latest attempt, if that has failed."
          type: string
    CDCStats:
      description: "CDCStats holds the progress of a source of change data capture (CDC)."
      type: object
      properties:
        lag:
          description: "Lag is the replication lag in microseconds: the age of the latest transaction that the source has read, or 0 if it has caught up."
          type: integer
        retained_wal_bytes:
          description: "RetainedWALBytes is the size of the WAL that the source's replication slot retains. It is absent without a slot."
          type: integer
        tables:
          description: "Tables is the number of captured tables."
          type: integer
        snapshot_tables:
          description: "SnapshotTables is the number of captured tables whose snapshot has not finished."
          type: integer
        blocked_tables:
          description: "BlockedTables is the number of tables that are selected, but cannot be captured until they are altered."
          type: integer
        snapshot_read_rows:
          description: "SnapshotReadRows is the number of rows that have been read for the unfinished snapshots."
          type: integer
        snapshot_estimated_rows:
          description: "SnapshotEstimatedRows is the database's estimate of all rows of those snapshots, or 0 if it has none. It may be less than SnapshotReadRows."
          type: integer
      required: [lag, tables, snapshot_tables, blocked_tables, snapshot_read_rows, snapshot_estimated_rows]
    Caller:
      description: "Caller identifies the sender of a request."
      type: object
      properties:
        name:
          description: "Name is the name of the token. It is empty on a server without tokens."
          type: string
        role:
          description: "Role is the caller's role: read, data, submit or admin. Each role includes the permissions of those before it."
          type: string
        version:
          description: "Version is the server's version."
          type: string
        database:
          description: "Database reports that the cluster has a SQL server."
          type: boolean
      required: [role, version]
    Catalog:
      description: "Catalog describes the databases of the SQL server."
      type: object
      properties:
        agent:
          description: "Agent is the name of the agent that runs the SQL server."
          type: string
        databases:
          type: array
          items: {$ref: "#/components/schemas/Database"}
        standbys:
          description: "Standbys has an entry for each other server with listen.postgres."
          type: array
          items: {$ref: "#/components/schemas/Standby"}
      required: [agent, databases]
    CheckpointBook:
      description: "CheckpointBook holds the record counts of one operator, summed over its subtasks."
      type: object
      properties:
        operator:
          type: string
        read:
          description: "Read is the number of records that a source read. In and Out are the numbers that other operators received and emitted."
          type: integer
        in:
          type: integer
        out:
          type: integer
        prepared:
          description: "Prepared is the number of records that a sink pre-committed. Committed is the number that the external system confirmed, if it can confirm them."
          type: integer
        committed:
          type: integer
      required: [operator]
    CheckpointChain:
      description: "CheckpointChain describes the part of a checkpoint that the tasks of one chain wrote."
      type: object
      properties:
        chain:
          description: "Chain is the chain's id, which is the id of its first operator."
          type: string
        bytes:
          description: "Bytes is the size of the chain's state, and AddedBytes is its incremental size."
          type: integer
        added_bytes:
          type: integer
        took:
          description: "Took is the time from the barrier until the slowest subtask had stored its state. Pause is the longest synchronous snapshot time of a subtask. Both are in microseconds."
          type: integer
        pause:
          type: integer
      required: [chain, bytes, added_bytes, took, pause]
    CheckpointChainStats:
      description: "CheckpointChainStats describes one chain's part in a checkpoint. Each duration is the maximum over the subtasks that have acknowledged it, in microseconds."
      type: object
      properties:
        chain:
          description: "Chain is the ID of the chain, which is that of its first operator."
          type: string
        acknowledged:
          type: integer
        tasks:
          type: integer
        duration:
          description: "Duration is the time from the trigger to the acknowledgement."
          type: integer
        start_delay:
          description: "StartDelay is the time from the trigger to the start of the snapshot: the barrier's time in queues, and alignment."
          type: integer
        snapshot:
          description: "Snapshot is the time to take and store the snapshot."
          type: integer
        sync:
          description: "Sync is the synchronous part of the snapshot, during which the task processed no records."
          type: integer
      required: [chain, acknowledged, tasks, duration, start_delay, snapshot, sync]
    CheckpointHistory:
      description: "CheckpointHistory lists the recent checkpoints of a running job, including pending and aborted ones. The job's coordinator keeps it in memory, so a new coordinator starts with an empty history."
      type: object
      properties:
        job:
          type: string
        completed:
          description: "Completed is the number of checkpoints that the coordinator has completed."
          type: integer
        aborted:
          description: "Aborted is the number of checkpoints that the coordinator has aborted."
          type: integer
        items:
          description: "Items are the pending checkpoints and the latest completed and aborted ones, oldest first."
          type: array
          items: {$ref: "#/components/schemas/CheckpointStats"}
      required: [job, completed, aborted, items]
    CheckpointInfo:
      description: "CheckpointInfo is a checkpoint or savepoint of a job."
      type: object
      properties:
        job:
          type: string
        epoch:
          type: integer
        kind:
          description: "Kind is checkpoint or savepoint."
          type: string
        attempt:
          type: integer
        created:
          description: "Created is in microseconds since 1970."
          type: integer
        location:
          description: "Location is the directory or URL of a savepoint."
          type: string
        tasks:
          description: "Tasks is the number of tasks whose state is included. For a savepoint, neither this nor the size is known."
          type: integer
        files:
          type: integer
        bytes:
          type: integer
        added_bytes:
          description: "AddedBytes is the incremental size: the bytes that were not already in storage."
          type: integer
        duration:
          description: "Duration is the end-to-end duration from the trigger to the commit, in microseconds. It is known while the checkpoint is in the job's CheckpointHistory."
          type: integer
        start_delay:
          description: "StartDelay is the longest time that a task waited for the barrier, in microseconds. It is known when Duration is."
          type: integer
        parts:
          description: "Parts is the breakdown by operator chain. It is not known for a savepoint in a separate location."
          $ref: "#/components/schemas/CheckpointParts"
      required: [job, epoch, kind, attempt, created]
    CheckpointList:
      description: "CheckpointList is a page of checkpoints or savepoints, oldest first."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/CheckpointInfo"}
        next:
          type: string
      required: [items]
    CheckpointParts:
      description: "CheckpointParts breaks a checkpoint down by the tasks that wrote it."
      type: object
      properties:
        chains:
          type: array
          items: {$ref: "#/components/schemas/CheckpointChain"}
        books:
          description: "Books holds the record counts of each operator at the checkpoint, since the job first started. A checkpoint is not committed if the counts do not reconcile."
          type: array
          items: {$ref: "#/components/schemas/CheckpointBook"}
      required: [chains]
    CheckpointStats:
      description: "CheckpointStats describes the progress and timing of one checkpoint. Durations are in microseconds."
      type: object
      properties:
        epoch:
          description: "Epoch is the checkpoint's ID."
          type: integer
        attempt:
          type: integer
        kind:
          description: "Kind is checkpoint, savepoint or final."
          type: string
        status:
          description: "Status is pending, completed or aborted."
          type: string
        triggered:
          description: "Triggered is when the coordinator sent the barrier to the sources, in microseconds since 1970."
          type: integer
        duration:
          description: "Duration is the end-to-end duration from the trigger to the commit or abort, or until now if it is pending."
          type: integer
        start_delay:
          description: "StartDelay is the longest start delay of the tasks that have acknowledged the checkpoint."
          type: integer
        acknowledged:
          description: "Acknowledged is the number of tasks that have acknowledged the checkpoint."
          type: integer
        tasks:
          description: "Tasks is the number of tasks that must acknowledge it."
          type: integer
        added_bytes:
          description: "AddedBytes is the incremental size: the bytes that these tasks have added to storage."
          type: integer
        reason:
          description: "Reason says why the checkpoint was aborted."
          type: string
        chains:
          description: "Chains has the details by chain. In a large job they are omitted for older checkpoints."
          type: array
          items: {$ref: "#/components/schemas/CheckpointChainStats"}
      required: [epoch, attempt, kind, status, triggered, duration, start_delay, acknowledged, tasks, added_bytes]
    Database:
      description: "Database describes a database and its objects."
      type: object
      properties:
        name:
          type: string
        checkpoint:
          description: "Checkpoint is the number of the latest checkpoint."
          type: integer
        committed:
          description: "Committed is the time of that checkpoint, in Unix microseconds."
          type: integer
        error:
          description: "Error is the reason why no checkpoint can be committed, if there is one."
          type: string
        objects:
          type: array
          items: {$ref: "#/components/schemas/DatabaseObject"}
      required: [name, checkpoint, committed, objects]
    DatabaseObject:
      description: "DatabaseObject is a table, source, view, index or sink."
      type: object
      properties:
        id:
          type: string
        schema:
          type: string
        name:
          type: string
        kind:
          type: string
        state:
          description: "State is ready, backfilling, replacing, recovering, blocked, retrying or failed. It is empty if nothing is stored for the object."
          type: string
        error:
          description: "Error is the cause of the state blocked, retrying or failed."
          type: string
        inputs:
          description: "Inputs has the ids of the objects that this one depends on."
          type: array
          items: {type: string}
        rows:
          description: "Rows and Bytes measure the stored rows."
          type: integer
        bytes:
          type: integer
        state_bytes:
          description: "StateBytes is the size of the keyed state of the object's job."
          type: integer
        changed:
          description: "Changed is the time of the latest change to the rows, in Unix microseconds, or 0."
          type: integer
        lag_seconds:
          description: "LagSeconds is how far the object is behind its inputs. It is absent if that is unknown, as after a failure."
          type: number
        busy_seconds:
          description: "BusySeconds is the time that the object's job has worked since the SQL server started."
          type: number
        rows_in:
          description: "RowsIn and RowsOut count the changes that the job has read and emitted in that time."
          type: integer
        rows_out:
          type: integer
        backfill_rows:
          description: "BackfillRows is the number of rows that a backfill has read, of about BackfillTotal."
          type: integer
        backfill_total:
          type: integer
        warning:
          description: "Warning says what delays the object although it has not failed, such as a lock for which a sink waits."
          type: string
        bad_records:
          description: "BadRecords counts the records that a source or a sink has skipped since its job started, or the failing rows of a view."
          type: integer
        last_bad_record:
          description: "LastBadRecord is the error of the latest of them. It requires the role data."
          type: string
        late_records:
          description: "LateRecords counts the late rows that the job has dropped since it started."
          type: integer
        last_late_record:
          description: "LastLateRecord says when the latest of them was due, and when it arrived."
          type: string
        watermark:
          description: "Watermark is that of the object or its slowest input, in Unix microseconds."
          type: integer
        watermark_held_by:
          description: "WatermarkHeldBy names a partition that holds back the watermark."
          type: string
        backlog_records:
          description: "BacklogRecords is the number of records that a source has not read yet, if it measures that."
          type: integer
        backlog_bytes:
          description: "BacklogBytes is the number of bytes that a source has not read yet, if it measures that."
          type: integer
        blocking_seconds:
          description: "BlockingSeconds is how long the database's next checkpoint has been waiting for the object."
          type: number
        definition:
          description: "Definition is the object's SQL. It requires the role data."
          type: string
      required: [id, schema, name, kind, inputs, rows, bytes, state_bytes, changed, busy_seconds, rows_in, rows_out]
    DatabaseQuery:
      description: "DatabaseQuery is a script to run in a new session of a database. Each statement commits, unless it is between BEGIN and COMMIT. The result is that of the last statement that returns rows."
      type: object
      properties:
        database:
          type: string
        text:
          type: string
      required: [database, text]
    Done:
      description: "Done is the response to a request that changed something."
      type: object
      properties:
        message:
          description: "Message is a human-readable description of what happens next."
          type: string
        location:
          description: "Location is the location of the savepoint, if one was taken."
          type: string
        version:
          description: "Version is the job's new version, if one was created."
          type: integer
        index:
          description: "Index is the index of the change. A read with wait=index-1 reflects the change."
          type: integer
      required: [message, index]
    Error:
      description: "Error describes why a request was rejected or failed."
      type: object
      properties:
        code:
          type: string
          enum: [invalid, unauthenticated, forbidden, not_found, method_not_allowed, conflict, too_large, unsupported_media_type, too_many_requests, internal, unavailable, no_leader, timeout]
        message:
          description: "Message describes what happened."
          type: string
        hint:
          description: "Hint suggests a remedy."
          type: string
        retryable:
          description: "Retryable reports that this request changed nothing, and that the same request may succeed later."
          type: boolean
      required: [code, message, retryable]
    ErrorBody:
      description: "ErrorBody is the body of every unsuccessful response."
      type: object
      properties:
        error:
          $ref: "#/components/schemas/Error"
      required: [error]
    Finding:
      description: "Finding is a problem of a running job, with a remedy."
      type: object
      properties:
        kind:
          description: "Kind is slow (a bottleneck), stalled (an operator is blocked), held (a source holds back the watermark), unsaved (checkpoints do not complete) or restarts."
          type: string
        text:
          description: "Text describes the problem and its cause, and Hint the remedy."
          type: string
        hint:
          type: string
        operator:
          description: "Operator is the ID of the operator that causes the problem, if that is known."
          type: string
      required: [kind, text, hint]
    Flame:
      description: "Flame is a flame graph of the chain that runs an operator, summed over all subtasks. It has both the time on the CPU and the time spent waiting inside operators. The time in which a task is idle or backpressured is not part of it."
      type: object
      properties:
        job:
          type: string
        operators:
          description: "Operators are the names of the chain's operators."
          type: array
          items: {type: string}
        over:
          description: "Over is the profiling period, in microseconds."
          type: integer
        frames:
          description: "Frames are the outermost functions."
          type: array
          items: {$ref: "#/components/schemas/FlameFrame"}
        notes:
          description: "Notes name the executors that could not be profiled, and whose subtasks are therefore missing."
          type: array
          items: {type: string}
      required: [job, operators, over, frames]
    FlameFrame:
      description: "FlameFrame is a function with its callees."
      type: object
      properties:
        name:
          type: string
        cpu:
          description: "CPU is the on-CPU time of the function and its callees, in microseconds."
          type: integer
        waiting:
          description: "Waiting is their off-CPU time in microseconds: sleeping, or waiting for I/O, a lock or a channel. It is estimated from stack samples."
          type: integer
        below:
          description: "Below are the callees, in descending order of total time."
          type: array
          items: {$ref: "#/components/schemas/FlameFrame"}
      required: [name, cpu]
    GossipKey:
      description: "GossipKey describes a gossip encryption key. Its name is a prefix of its hash; the key itself is never returned."
      type: object
      properties:
        name:
          type: string
        agents:
          description: "Agents lists the agents that have the key and can decrypt with it; Users lists those that encrypt with it."
          type: array
          items: {type: string}
        users:
          type: array
          items: {type: string}
      required: [name, agents, users]
    GossipKeyList:
      description: "GossipKeyList holds the gossip keys of all live agents."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/GossipKey"}
        problems:
          description: "Problems lists, by name, the agents that could not be reached or on which the operation failed."
          type: array
          items: {$ref: "#/components/schemas/AgentProblem"}
      required: [items]
    GossipKeyRequest:
      description: "GossipKeyRequest identifies a gossip key. Adding a key requires the key itself, 32 bytes in base64; using or removing a key requires its name."
      type: object
      properties:
        name:
          type: string
        key:
          type: string
          contentEncoding: base64
    GraphChain:
      description: "GraphChain is an operator chain: operators that are fused into one task per subtask."
      type: object
      properties:
        id:
          type: string
        parallelism:
          type: integer
        region:
          type: integer
        operators:
          type: array
          items: {$ref: "#/components/schemas/GraphOperator"}
      required: [id, parallelism, region, operators]
    GraphExchange:
      description: "GraphExchange is an edge between chains."
      type: object
      properties:
        edge:
          type: string
        kind:
          type: string
        key:
          type: string
        from_chain:
          type: string
        from:
          type: string
        to_chain:
          type: string
        to:
          type: string
        blocking:
          description: "Blocking reports that the consumers start only when the producers have finished."
          type: boolean
      required: [edge, kind, from_chain, from, to_chain, to]
    GraphOperator:
      description: "GraphOperator is one operator of a chain."
      type: object
      properties:
        id:
          type: string
        name:
          type: string
        kind:
          type: string
        from:
          description: "From is the upstream operator in the same chain. It is empty for the first operator."
          type: string
        edge:
          description: "Edge is the id of the edge from that operator."
          type: string
      required: [id, name, kind]
    Health:
      description: "Health reports whether a server can serve requests."
      type: object
      properties:
        status:
          description: "Status is ok, starting or no_leader."
          type: string
        version:
          type: string
      required: [status, version]
    HealthCluster:
      description: "Cluster describes the redundancy of a cluster, as the leader sees it."
      type: object
      properties:
        tolerance:
          description: "Tolerance is the number of further agents that may fail at the same time without an outage or a loss of data. It is the lower of VoterTolerance and ReplicaTolerance."
          type: integer
        voters:
          description: "Voters is the number of servers that elect the leader."
          type: integer
        healthy_voters:
          description: "HealthyVoters is the number of voters that are up, have caught up with the leader, and can write."
          type: integer
        voter_tolerance:
          description: "VoterTolerance is the number of healthy voters beyond a majority."
          type: integer
        replica_tolerance:
          description: "ReplicaTolerance is the number of agents with stream data that may fail. It is absent if the agents' disks hold no streams."
          type: integer
        replica_problem:
          description: "ReplicaProblem is why ReplicaTolerance is 0."
          type: string
        stream_problem:
          description: "StreamProblem is why some partitions of streams that are spread have no leader. Tolerance is then 0."
          type: string
        nodes:
          description: "Nodes lists all servers and brokers, and the other workers that have a problem, sorted by name."
          type: array
          items: {$ref: "#/components/schemas/HealthNode"}
      required: [tolerance, voters, healthy_voters, voter_tolerance, nodes]
    HealthNode:
      description: "Node describes the health of an agent."
      type: object
      properties:
        id:
          type: string
        name:
          type: string
        role:
          type: string
          enum: [leader, voter, non-voter, rejected, worker]
        shards:
          description: "Shards lists the shards of stream storage that a broker owns, if the streams are spread. Shard 0 is the leader's."
          type: array
          items: {type: integer}
        problem:
          description: "Problem is empty if the agent is healthy."
          type: string
      required: [id, name, role]
    InspectColumn:
      description: "Column is a column of a relation."
      type: object
      properties:
        name:
          type: string
        type:
          type: string
        not_null:
          type: boolean
        comment:
          type: string
      required: [name, type]
    InspectDecoded:
      description: "Decoded is a key or value as JSON, or the reason why it could not be decoded."
      type: object
      properties:
        schema_id:
          type: integer
        type:
          description: "Type is AVRO, PROTOBUF or JSON. It is absent if the registry lacks the schema."
          type: string
        json:
          type: string
        error:
          type: string
      required: [schema_id]
    InspectEndpoints:
      description: "Endpoints has the addresses at which clients reach the server that has answered."
      type: object
      properties:
        http:
          description: "HTTP is the URL of the HTTP API."
          type: string
        kafka:
          description: "Kafka is the bootstrap address. It is absent if the server stores no streams."
          type: string
        postgres:
          description: "Postgres is the address of the SQL server, if there is one."
          type: string
        tls:
          description: "TLS reports that clients must use TLS."
          type: boolean
        tokens:
          description: "Tokens reports that clients need a token."
          type: boolean
      required: [http]
    InspectFound:
      description: "Found is the result of a search."
      type: object
      properties:
        matches:
          type: array
          items: {$ref: "#/components/schemas/InspectMatch"}
        searched:
          description: "Searched is the number of records that were compared with the filter."
          type: integer
        rest:
          description: "Rest has the ranges for the next request. It is empty when the search is complete."
          type: array
          items: {$ref: "#/components/schemas/InspectRange"}
      required: [matches, searched, rest]
    InspectLineage:
      description: "Lineage lists the jobs and database objects that read and write streams. The catalog has the dependencies among the objects."
      type: object
      properties:
        links:
          description: "Links has at most 20,000 elements."
          type: array
          items: {$ref: "#/components/schemas/InspectLink"}
        gaps:
          description: "Gaps says which links may be missing, and why."
          type: array
          items: {type: string}
      required: [links]
    InspectLink:
      description: "Link connects a stream to either a job or an object of a database."
      type: object
      properties:
        stream:
          type: string
        writes:
          description: "Writes is false for a reader."
          type: boolean
        job:
          type: string
        database:
          type: string
        object:
          description: "Object is the object's id in the catalog."
          type: string
      required: [stream]
    InspectMatch:
      description: "Match is a record, with the decoded form of a key or value that begins with a schema id."
      type: object
      properties:
        record:
          $ref: "#/components/schemas/StreamRecord"
        key:
          $ref: "#/components/schemas/InspectDecoded"
        value:
          $ref: "#/components/schemas/InspectDecoded"
      required: [record]
    InspectObject:
      description: "Object has the columns of an object of a database, and the operators of its job."
      type: object
      properties:
        columns:
          description: "Columns requires the role data."
          type: array
          items: {$ref: "#/components/schemas/InspectColumn"}
        operators:
          description: "Operators has at most 1,000 elements. It is empty if no job has run for the object since the SQL server started."
          type: array
          items: {$ref: "#/components/schemas/InspectOperator"}
      required: [columns, operators]
    InspectOperator:
      description: "Operator is an operator of the job of a source, materialized view or sink. Its counters start with the job."
      type: object
      properties:
        id:
          type: string
        name:
          type: string
        arguments:
          description: "Arguments are those that EXPLAIN shows. They require the role data."
          type: string
        inputs:
          description: "Inputs has the ids of the upstream operators."
          type: array
          items: {type: string}
        parallelism:
          type: integer
        rows_in:
          type: integer
        rows_out:
          type: integer
        state_bytes:
          type: integer
      required: [id, name, inputs, parallelism, rows_in, rows_out, state_bytes]
    InspectRange:
      description: "Range is the offsets of a partition from start up to, but not including, end."
      type: object
      properties:
        partition:
          type: integer
        start:
          type: integer
        end:
          type: integer
      required: [partition, start, end]
    InspectSearch:
      description: "Search is a request for the decoded records of a stream that match a filter."
      type: object
      properties:
        id:
          description: "ID is the ID of the stream. If it is set, the request fails for a later stream with the same name."
          type: string
        ranges:
          description: "Ranges are searched in turns. Their offsets are limited to those of the retained and committed records."
          type: array
          items: {$ref: "#/components/schemas/InspectRange"}
        backward:
          description: "Backward starts at the end of each range."
          type: boolean
        filter:
          description: "Filter is a text that the key, the value or a header must contain, regardless of case. A filter such as customer.city=Oslo also selects the records whose key or value has this field with exactly this value."
          type: string
        limit:
          description: "Limit is the maximum number of records, up to 1000; default 100. A response also ends after about 1 MiB or one second."
          type: integer
      required: [ranges]
    JobEvent:
      description: "JobEvent is an entry in a job's event log."
      type: object
      properties:
        seq:
          description: "Seq is the event's sequence number within the job, starting at 1. The oldest events are discarded."
          type: integer
        time:
          description: "Time is in microseconds since 1970."
          type: integer
        kind:
          description: "Kind is one word: submitted, placed, started, failed, restarted, rescaled, ended."
          type: string
        message:
          description: "Message is a human-readable description."
          type: string
        attempt:
          type: integer
        epoch:
          type: integer
        alloc:
          type: string
        node:
          type: string
        task:
          description: "Task is chain/subtask, if the event concerns one task."
          type: string
        by:
          description: "By is the user who requested the change, if any."
          type: string
      required: [seq, time, kind, message]
    JobEventList:
      description: "JobEventList is a page of a job's events, oldest first."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/JobEvent"}
        next:
          type: string
      required: [items]
    JobGraph:
      description: "JobGraph is a job's execution plan: its operator chains and the exchanges between them."
      type: object
      properties:
        job:
          type: string
        max_parallelism:
          type: integer
        mode:
          description: "Mode is streaming or batch."
          type: string
        tasks:
          type: integer
        chains:
          type: array
          items: {$ref: "#/components/schemas/GraphChain"}
        exchanges:
          type: array
          items: {$ref: "#/components/schemas/GraphExchange"}
        regions:
          description: "Regions lists the failover regions: the ids of the chains that are scheduled, fail and restart together."
          type: array
          items: {type: array, items: {type: string}}
      required: [job, max_parallelism, mode, tasks, chains, exchanges, regions]
    JobHistory:
      description: "JobHistory is a time series of a job's metrics, as collected by the leader."
      type: object
      properties:
        job:
          type: string
        every:
          description: "Every is the usual interval between two points, in microseconds."
          type: integer
        points:
          description: "Points covers the last hour, oldest first."
          type: array
          items: {$ref: "#/components/schemas/JobPoint"}
      required: [job, every, points]
    JobInfo:
      description: "JobInfo describes a job, as the servers know it."
      type: object
      properties:
        spec:
          $ref: "#/components/schemas/JobSpec"
        status:
          type: string
          enum: [pending, starting, running, stopping, finished, stopped, cancelled, failed]
        wish:
          description: "Wish is the desired state of the job: run, stop, save or cancel."
          type: string
          enum: [run, stop, save, cancel]
        reason:
          description: "Reason explains the status: what the job is waiting for, or what failed."
          type: string
        attempt:
          description: "Attempt is the job's execution attempt, which increases each time its tasks are started."
          type: integer
        epoch:
          description: "Epoch is the number of the latest checkpoint, or 0 if there is none."
          type: integer
        slots:
          description: "Slots is the total number of slots that the job needs."
          type: integer
        restarts:
          description: "Restarts is the number of times the job was restarted after a failure."
          type: integer
        autoscale:
          description: "Autoscale is the autoscaler's latest decision, if autoscaling is enabled. It is set only in the response for a single job."
          $ref: "#/components/schemas/AutoscaleInfo"
        result:
          description: "Result is the text that the program of an ended job produced as its result. It is set only in the response for a single job."
          type: string
        versions:
          description: "Versions lists the latest versions of the job's program and arguments, oldest first. It is set only in the response for a single job."
          type: array
          items: {$ref: "#/components/schemas/JobVersion"}
        allocs:
          description: "Allocs lists the job's executors. It is set only in the response for a single job."
          type: array
          items: {$ref: "#/components/schemas/AllocInfo"}
        newest:
          description: "Newest holds the metrics that the leader collected last. It is absent if none have been collected."
          $ref: "#/components/schemas/JobPoint"
        findings:
          description: "Findings lists the problems that the leader has diagnosed in the running job."
          type: array
          items: {$ref: "#/components/schemas/Finding"}
        started:
          description: "Started is when the first executor of this version was placed, in microseconds since 1970. The duration of an ended job is Changed minus Started."
          type: integer
        summary:
          description: "Summary is the graph and the record counts of an ended job, in the response about one job only."
          $ref: "#/components/schemas/JobSummary"
        changed:
          description: "Changed is when the status last changed, in microseconds since 1970."
          type: integer
        index:
          description: "Index is the index of the job's last change. Pass it as wait=index to wait for the next change."
          type: integer
      required: [spec, status, wish, attempt, epoch, slots, restarts, changed, index]
    JobList:
      description: "JobList is a page of jobs, sorted by name."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/JobInfo"}
        next:
          description: "Next is the cursor of the next page, or empty on the last page."
          type: string
        index:
          description: "Index is the index of the last change to any job. Pass it as wait=index to wait for the next change."
          type: integer
      required: [items, index]
    JobPoint:
      description: "JobPoint holds a job's metrics for the interval that ends at Time."
      type: object
      properties:
        time:
          description: "Time is in microseconds since 1970."
          type: integer
        attempt:
          type: integer
        epoch:
          type: integer
        restarts:
          description: "Restarts counts the restarts of the job's current version after failures. Upgrades and rescales are not included."
          type: integer
        rate_in:
          description: "RateIn is the number of records per second that the sources emitted, and RateOut the number that the sinks received."
          type: number
        rate_out:
          type: number
        lag:
          description: "Lag is the event-time lag of the slowest sink, in microseconds: the wall-clock time minus its watermark. It is absent without event time and after the end of all input."
          type: integer
        busiest:
          description: "Busiest is the fraction of time that the busiest subtask was busy, and Backpressured is the highest fraction of time that tasks were backpressured."
          type: number
        backpressured:
          type: number
        state_bytes:
          type: integer
        late_records:
          description: "LateRecords is the number of late records of all operators since the attempt began."
          type: integer
        bad_records:
          description: "BadRecords is the number of bad records of all operators since the attempt began."
          type: integer
        backlog_records:
          description: "BacklogRecords is the total backlog of the sources that measure it in records. It is absent if none does."
          type: integer
        backlog_bytes:
          description: "BacklogBytes is the total backlog of the sources that measure it in bytes. It is absent if none does."
          type: integer
        cdc_lag:
          description: "CDCLag is the highest replication lag of the CDC sources, in microseconds. It is absent if there is none."
          type: integer
        retained_wal_bytes:
          description: "RetainedWALBytes is the most WAL that a source's replication slot retains. It is absent if no source has a slot."
          type: integer
      required: [time, attempt, epoch, rate_in, rate_out, busiest, backpressured, state_bytes]
    JobReport:
      description: "JobReport is a coordinator's report on its job."
      type: object
      properties:
        status:
          type: string
          enum: [pending, starting, running, stopping, finished, stopped, cancelled, failed]
        attempt:
          type: integer
        epoch:
          type: integer
        reason:
          description: "Reason explains the status: what the job is waiting for, or what failed."
          type: string
        slots:
          description: "Slots is the total number of slots that the job needs."
          type: integer
        restarts:
          description: "Restarts is the number of times this coordinator has restarted the job after a failure."
          type: integer
        notes:
          description: "Notes holds the latest events of the job's tasks, one per line, and Noted counts all such events so far. They become job events."
          type: string
        noted:
          type: integer
        result:
          description: "Result is the result of a job that has ended: text produced by its program, of at most MaxResult bytes."
          type: string
      required: [status, attempt, epoch, slots]
    JobSpec:
      description: "JobSpec is the specification of a job, as submitted. It is immutable: submitting another specification with the same name creates a new version."
      type: object
      properties:
        name:
          description: "Name is the job's id. It consists of letters, digits, dashes, dots and underscores."
          type: string
        version:
          description: "set by the leader: 1, 2, ..."
          type: integer
        artifact:
          description: "Artifact is the content hash of the program: \"sha256:\" and 64 hex digits. It is empty for programs that are built into weir."
          type: string
        args:
          type: array
          items: {type: string}
        env:
          description: "Env holds the program's environment variables. Do not put secrets here; use Secrets."
          type: object
          additionalProperties: {type: string}
        secrets:
          description: "Secrets maps an environment variable of the program to the name of a secret that is stored on the agents."
          type: object
          additionalProperties: {type: string}
        parallelism:
          description: "Parallelism is the parallelism of operators that do not set their own, at least 1. It is required, because no default would suit all jobs on a cluster."
          type: integer
        slots_per_executor:
          description: "SlotsPerExecutor is the maximum number of tasks of each chain in one executor. With 0 the limit is the agent's number of slots."
          type: integer
        state:
          description: "State is the directory or URL for checkpoints. A job without one restarts from scratch after a failure, has no checkpoints to list, and needs an explicit location for each savepoint."
          type: string
        from:
          description: "From is the savepoint that the job starts from if it has no checkpoint of its own."
          type: string
        memory:
          type: integer
        cpus:
          type: integer
        zone:
          description: "run only in this zone"
          type: string
        spread:
          description: "spread (default), pack, zone"
          type: string
        autoscale:
          description: "Autoscale enables the autoscaler, which adjusts Parallelism after the start. If it is nil, the parallelism is fixed."
          $ref: "#/components/schemas/Autoscale"
        fresh:
          description: "Fresh, in a submission, starts the job with empty state and ignores the checkpoints of earlier versions."
          type: boolean
        replace:
          description: "Replace, in the submission of a SQL job, allows it to replace a job of the same name that reads or writes other tables."
          type: boolean
        unchecked:
          description: "Unchecked, in a submission, skips the validation run of the program."
          type: boolean
        submitted:
          description: "microseconds since 1970"
          type: integer
        by:
          type: string
      required: [name, parallelism]
    JobStats:
      description: "JobStats holds the current metrics of a job."
      type: object
      properties:
        job:
          type: string
        time:
          description: "Time is when the metrics were collected, in microseconds since 1970."
          type: integer
        attempt:
          type: integer
        epoch:
          type: integer
        operators:
          type: array
          items: {$ref: "#/components/schemas/OperatorStats"}
        final:
          description: "Final is true for an ended job. Only the record counts are set then, and Time is when the job ended."
          type: boolean
        mode:
          description: "Mode is streaming or batch."
          type: string
        checkpoint_pending:
          description: "CheckpointPending is the age of the oldest pending checkpoint, in microseconds."
          type: integer
        counters:
          description: "Counters are the user-defined counters by name, summed over the job's current executors. Each executor counts from its start."
          type: object
          additionalProperties: {type: integer}
      required: [job, time, attempt, epoch, operators]
    JobSummary:
      description: "JobSummary is the graph and the record counts of a job's last attempt. Each executor reports its part when it exits, and the servers store the sum."
      type: object
      properties:
        attempt:
          type: integer
        graph:
          description: "Graph is reported by the coordinator. It is absent if the coordinator was killed."
          $ref: "#/components/schemas/JobGraph"
        operators:
          type: array
          items: {$ref: "#/components/schemas/OperatorCounts"}
        partial:
          description: "Partial is true if the counts are too low because an executor was lost before it reported its part."
          type: boolean
      required: [attempt, operators]
    JobVersion:
      description: "JobVersion is one submitted version of a job."
      type: object
      properties:
        spec:
          $ref: "#/components/schemas/JobSpec"
        ran:
          description: "Ran reports whether the version began processing. A version that did not is not a rollback target."
          type: boolean
      required: [spec, ran]
    LeaderInfo:
      description: "LeaderInfo identifies the leader."
      type: object
      properties:
        id:
          type: string
        http:
          description: "HTTP is the URL of the leader's HTTP API."
          type: string
        self:
          description: "Self reports whether the responding server is the leader."
          type: boolean
      required: [id, http, self]
    LogLine:
      description: "LogLine is a line of an executor's log."
      type: object
      properties:
        alloc:
          description: "Alloc is the executor. It is empty in a line in which the server reports that it cannot read a log."
          type: string
        stream:
          description: "Stream is stdout or stderr."
          type: string
        time:
          description: "Time is when the agent read the line, in microseconds since 1970, or 0 if that is unknown."
          type: integer
        text:
          type: string
      required: [alloc, stream, text]
    Login:
      description: "Login holds the credentials with which a browser logs in."
      type: object
      properties:
        token:
          type: string
      required: [token]
    Member:
      description: "Member describes an agent as a gossip member."
      type: object
      properties:
        id:
          type: string
        name:
          type: string
        address:
          type: string
        status:
          description: "Status is alive, suspect, failed or left."
          type: string
        server:
          type: boolean
        leader:
          type: boolean
        version:
          type: string
        zone:
          type: string
        tags:
          type: object
          additionalProperties: {type: string}
      required: [id, name, address, status, server, leader, version]
    MemberList:
      description: "MemberList is a page of members, sorted by name."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/Member"}
        next:
          type: string
      required: [items]
    Node:
      description: "Node describes an agent of the cluster."
      type: object
      properties:
        id:
          type: string
        name:
          type: string
        zone:
          type: string
        server:
          description: "takes part in Raft"
          type: boolean
        slots:
          description: "task slots; with 0 it runs no tasks"
          type: integer
        rpc:
          description: "host:port for RPC between servers and agents"
          type: string
        http:
          type: string
        version:
          type: string
        tags:
          type: object
          additionalProperties: {type: string}
      required: [id, name, server, slots, rpc, version]
    NodeInfo:
      description: "NodeInfo describes an agent, as the leader sees it."
      type: object
      properties:
        node:
          $ref: "#/components/schemas/Node"
        status:
          type: string
          enum: [ready, draining, drained, lost, left, unwritable]
        leader:
          type: boolean
        slots_used:
          description: "SlotsUsed is the number of slots that are allocated to executors."
          type: integer
        allocs:
          description: "Allocs is the number of executors on the agent."
          type: integer
        seen:
          description: "Seen is the time of the agent's last heartbeat, in microseconds since 1970."
          type: integer
        index:
          type: integer
      required: [node, status, leader, slots_used, allocs, seen, index]
    NodeList:
      description: "NodeList is a page of nodes, sorted by id."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/NodeInfo"}
        next:
          type: string
        index:
          type: integer
      required: [items, index]
    OperatorCounts:
      description: "OperatorCounts is the number of records that the subtasks of an operator processed."
      type: object
      properties:
        id:
          type: string
        name:
          type: string
        subtasks:
          description: "Subtasks is the number of subtasks that are included in the counts."
          type: integer
        records_in:
          type: integer
        records_out:
          type: integer
      required: [id, name, subtasks, records_in, records_out]
    OperatorStats:
      description: "OperatorStats holds the metrics of one operator, aggregated over its subtasks."
      type: object
      properties:
        id:
          type: string
        name:
          type: string
        parallelism:
          type: integer
        records_in:
          description: "RecordsIn and RecordsOut are counted from the start of the attempt."
          type: integer
        records_out:
          type: integer
        rate_in:
          description: "RateIn and RateOut are in records per second since the metrics were last requested or, for the first request, since the attempt started."
          type: number
        rate_out:
          type: number
        busy:
          description: "Busy, Idle and Backpressured are the fractions of the same interval, from 0 to 1, spent processing, waiting for input, and waiting for downstream tasks. They are measured per task, so all operators of a chain have the same values."
          type: number
        idle:
          type: number
        backpressured:
          type: number
        busiest:
          description: "Busiest is the highest Busy value of any subtask."
          type: number
        self_busy:
          description: "SelfBusy is the share of time spent in this operator without the rest of its chain, over at least the last 5 seconds. Programs built with older releases do not report it."
          type: number
        in_call:
          description: "InCall is the longest time that a subtask has spent in its current call of this operator, in microseconds, if that is a second or more."
          type: integer
        watermark:
          description: "Watermark is the minimum watermark of all subtasks, in microseconds since 1970. It is absent while the watermark of any subtask is unknown, and 9223372036854775807 after the end of all input."
          type: integer
        state_bytes:
          description: "StateBytes is the size of the operator's keyed state at the last barrier, in memory plus on local disk. Data that is in both is counted twice."
          type: integer
        late_records:
          description: "LateRecords counts the records that arrived after the watermark and any allowed lateness, since the attempt began."
          type: integer
        bad_records:
          description: "BadRecords counts the records that were skipped or sent to the dead-letter output, since the attempt began."
          type: integer
        backlog_records:
          description: "BacklogRecords is the number of records that a source has not processed yet, such as Kafka's consumer lag. It is absent if the source does not measure its backlog in records."
          type: integer
        backlog_bytes:
          description: "BacklogBytes is the number of bytes that a source has not processed yet, such as PostgreSQL's replication slot lag. It is absent if the source does not measure its backlog in bytes."
          type: integer
        cdc:
          description: "CDC is present for a source of change data capture."
          $ref: "#/components/schemas/CDCStats"
        partitions:
          description: "Partitions is present for an unbounded source with watermarks."
          $ref: "#/components/schemas/PartitionWatermarks"
        kind:
          description: "Kind is the type of the operator, and Chain is the id of the chain that contains it."
          type: string
        chain:
          type: string
        bottleneck:
          description: "Bottleneck reports that the operator limits the job's throughput: its chain is saturated or causes backpressure, and this operator uses most of the chain's time."
          type: boolean
        held_by:
          description: "HeldBy is the id of the upstream source with the lowest watermark, which holds back this operator's watermark. It is empty if the job has only one source."
          type: string
      required: [id, name, parallelism, records_in, records_out, rate_in, rate_out, busy, idle, backpressured, busiest, state_bytes]
    PartitionWatermarks:
      description: "PartitionWatermarks is the range of the watermarks of a source's partitions that are not idle."
      type: object
      properties:
        slowest:
          description: "Slowest names the partition with the lowest watermark."
          type: string
        lowest:
          description: "Lowest is the watermark of that partition, in microseconds since 1970. It is absent if the partition has had no record."
          type: integer
        highest:
          description: "Highest is the highest watermark. It is absent if no partition has had a record."
          type: integer
      required: [slowest]
    RescaleRequest:
      description: "RescaleRequest requests a change of parallelism."
      type: object
      properties:
        parallelism:
          type: integer
        dry_run:
          description: "DryRun reports what would happen without changing anything."
          type: boolean
      required: [parallelism]
    RollbackRequest:
      description: "RollbackRequest requests a rollback to an earlier version of a job."
      type: object
      properties:
        version:
          description: "Version is the version to restore. With 0 it is the most recent version that has run and differs from the current one."
          type: integer
        dry_run:
          description: "DryRun reports what would happen without changing anything."
          type: boolean
    RunRequest:
      description: "RunRequest starts a run of a schedule immediately."
      type: object
      properties:
        time:
          description: "Time is the scheduled time that the job is given, in microseconds since 1970. Set it to backfill a past run. The default is the current time."
          type: integer
    SQLColumn:
      description: "SQLColumn is a column of a table or a result."
      type: object
      properties:
        name:
          type: string
        type:
          type: string
      required: [name, type]
    SQLMistake:
      description: "SQLMistake is an error in a script, or in the execution of its query."
      type: object
      properties:
        message:
          type: string
        line:
          description: "Line and Column start at 1, and Column counts characters. Both are 0 if the error has no position."
          type: integer
        column:
          type: integer
      required: [message]
    SQLRequest:
      description: "SQLRequest is a SQL script for a server to run: statements that define tables and views, followed by at most one other statement. Nothing is written: for an INSERT, the rows are returned instead."
      type: object
      properties:
        text:
          type: string
        job:
          description: "Job requests the job specification for the last statement instead of its rows."
          type: boolean
        into:
          description: "Into is the table that this job writes to, if the last statement is a query."
          type: string
      required: [text]
    SQLTable:
      description: "SQLTable is a table, a view or a set of files."
      type: object
      properties:
        name:
          description: "Name is the name as written in a query."
          type: string
        columns:
          description: "Columns is empty if the schema cannot be determined."
          type: array
          items: {$ref: "#/components/schemas/SQLColumn"}
        writable:
          description: "Writable reports that the table has a connector and columns, so that it can be written to."
          type: boolean
      required: [name, columns]
    SQLView:
      description: "SQLView is a snapshot of a script's result so far. Each snapshot replaces the previous one."
      type: object
      properties:
        tables:
          description: "Tables lists the tables that the script defines and the files that it refers to."
          type: array
          items: {$ref: "#/components/schemas/SQLTable"}
        columns:
          type: array
          items: {$ref: "#/components/schemas/SQLColumn"}
        rows:
          description: "Rows holds at most 1,000 rows, formatted as by weir sql: the first rows, or the latest ones of an append-only stream."
          type: array
          items: {type: array, items: {type: string}}
        nulls:
          description: "Nulls has the row and column index of each cell that is NULL. Rows has \"NULL\" there."
          type: array
          items: {type: array, items: {type: integer}}
        count:
          description: "Count is the total number of rows in the result."
          type: integer
        live:
          description: "Live reports that the input is unbounded."
          type: boolean
        inserts:
          description: "Inserts reports that the last statement is an INSERT."
          type: boolean
        notes:
          description: "Notes holds human-readable remarks about the result."
          type: array
          items: {type: string}
        job:
          description: "Job is the requested job specification. Set its state location before you submit it."
          $ref: "#/components/schemas/JobSpec"
        mistake:
          description: "Mistake is the error that prevented or ended the result."
          $ref: "#/components/schemas/SQLMistake"
        done:
          description: "Done reports that this is the final snapshot."
          type: boolean
      required: [tables, columns, rows, count]
    Sample:
      description: "Sample holds some of the records that passed an edge of a job's graph during a sampling period."
      type: object
      properties:
        job:
          type: string
        edge:
          description: "Edge is the edge's id; From and To are the operators that it connects."
          type: string
        from:
          type: string
        to:
          type: string
        type:
          description: "Type is the Go type of the records. It is absent if no task sent any."
          type: string
        passed:
          description: "Passed is the number of records that passed while the tasks were sampling."
          type: integer
        records:
          type: array
          items: {$ref: "#/components/schemas/SampleRecord"}
      required: [job, edge, from, to, passed, records]
    SampleRecord:
      description: "SampleRecord is one sampled record."
      type: object
      properties:
        task:
          description: "Task is the subtask that sent the record."
          type: integer
        time:
          description: "Time is the record's event time in microseconds since 1970, if it has one."
          type: integer
        value:
          description: "Value is the record. If the record is too long, Value is absent and Start holds the beginning of its JSON."
        start:
          type: string
        bytes:
          description: "Bytes is the length of the record's JSON, or its size in memory if it is too large to encode."
          type: integer
      required: [task, bytes]
    SaveRequest:
      description: "SaveRequest requests a savepoint."
      type: object
      properties:
        location:
          description: "Location is the URL, or the directory on the agents, to which the savepoint is written. If it is empty, the savepoint is written next to the job's checkpoints."
          type: string
        stop:
          description: "Stop stops the job with the savepoint."
          type: boolean
    ScheduleInfo:
      description: "ScheduleInfo is a schedule and its run history."
      type: object
      properties:
        spec:
          $ref: "#/components/schemas/ScheduleSpec"
        paused:
          type: boolean
        next:
          description: "Next is the next scheduled time, in microseconds since 1970. It is absent while the schedule is paused."
          type: integer
        runs:
          description: "Runs is the run history, oldest first. A list of schedules contains only the latest run that was started."
          type: array
          items: {$ref: "#/components/schemas/ScheduledRun"}
        index:
          description: "Index is the index of the schedule's last change."
          type: integer
      required: [spec, paused, runs, index]
    ScheduleList:
      description: "ScheduleList is a page of schedules, ordered by name."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/ScheduleInfo"}
        next:
          description: "Next is the cursor of the next page. It is absent on the last page."
          type: string
      required: [items]
    ScheduleSpec:
      description: "ScheduleSpec is a job that the cluster runs on a cron schedule. The schedule has the name of the job, and each run is a new version of that job."
      type: object
      properties:
        cron:
          description: "Cron is a cron expression with five fields, such as \"30 2 * * *\", or a descriptor such as \"@daily\" or \"@every 10m\"."
          type: string
        time_zone:
          description: "TimeZone is the IANA name of the time zone in which Cron is evaluated. The default is UTC."
          type: string
        job:
          description: "Job is submitted for each run. A run never resumes from the checkpoints of an earlier run."
          $ref: "#/components/schemas/JobSpec"
      required: [cron, job]
    Scheduled:
      description: "Scheduled is the response to creating or replacing a schedule."
      type: object
      properties:
        schedule:
          type: string
        dry_run:
          description: "DryRun is true if nothing was changed."
          type: boolean
        next:
          description: "Next holds the next scheduled times, in microseconds since 1970."
          type: array
          items: {type: integer}
        notes:
          description: "Notes are messages for the user."
          type: array
          items: {type: string}
        index:
          type: integer
      required: [schedule, dry_run, next, index]
    ScheduledRun:
      description: "ScheduledRun is an entry in the run history of a schedule. Times are in microseconds since 1970."
      type: object
      properties:
        time:
          description: "Time is the scheduled time."
          type: integer
        status:
          description: "Status is the status of the job, or \"skipped\" or \"missed\" if no run was started."
          type: string
        reason:
          description: "Reason explains the status, for example with the cause of a failure."
          type: string
        count:
          description: "Count is the number of consecutive scheduled times that a skipped or missed entry stands for."
          type: integer
        until:
          description: "Until is the last of these scheduled times."
          type: integer
        version:
          description: "Version is the version of the job that executes the run."
          type: integer
        manual:
          description: "Manual is true if a user started the run."
          type: boolean
        by:
          description: "By is the name of the token that started a manual run."
          type: string
        started:
          description: "Started is when the run was submitted."
          type: integer
        ended:
          description: "Ended is when the run ended."
          type: integer
        records_in:
          description: "RecordsIn is the number of records that the sources of an ended run read."
          type: integer
        records_out:
          description: "RecordsOut is the number of records that the sinks of an ended run received."
          type: integer
      required: [time, status]
    Standby:
      description: "Standby describes a server's copy of the databases."
      type: object
      properties:
        agent:
          type: string
        ready:
          description: "Ready indicates that it has all databases, serves read-only sessions and can take over quickly."
          type: boolean
        lag_seconds:
          description: "LagSeconds is the time by which it is behind the primary."
          type: number
        error:
          description: "Error says why it is not following the primary."
          type: string
      required: [agent, ready, lag_seconds]
    StateAnswer:
      description: "StateAnswer holds state entries, and the point in time at which they were read."
      type: object
      properties:
        job:
          type: string
        attempt:
          type: integer
        epoch:
          description: "Epoch is the checkpoint from which all entries were read, or 0 if they are the tasks' current values."
          type: integer
        time:
          description: "Time is when the first task was queried, in microseconds since 1970."
          type: integer
        states:
          description: "States is in the order of the request."
          type: array
          items: {$ref: "#/components/schemas/StateEntries"}
        next:
          description: "Next is the cursor of the next page of a scan, or empty on the last page."
          type: string
      required: [job, attempt, time, states]
    StateEntries:
      description: "StateEntries holds the entries of one state for the requested keys. Keys without a value are omitted."
      type: object
      properties:
        operator:
          type: string
        name:
          type: string
        kind:
          type: string
        entries:
          type: array
          items: {$ref: "#/components/schemas/StateEntry"}
      required: [operator, name, kind, entries]
    StateEntry:
      description: "StateEntry is one value of a key. Struct fields appear under their names, bytes in base64, and times in RFC 3339."
      type: object
      properties:
        key: {}
        map_key: {}
        namespace: {}
        value: {}
        expires:
          description: "Expires is when the value expires, in RFC 3339."
          type: string
      required: [key, value]
    StateGet:
      description: "StateGet lists the keys to look up in one state."
      type: object
      properties:
        state:
          type: string
        keys:
          description: "Keys are encoded as in the response: a string as a JSON string, and a struct as an object with its fields."
          type: array
          items: {}
        map_keys:
          description: "MapKeys and Namespaces select one value for each of Keys, if keys have several values."
          type: array
          items: {}
        namespaces:
          type: array
          items: {}
      required: [state, keys]
    StateInfo:
      description: "StateInfo describes a queryable keyed state of a running job."
      type: object
      properties:
        state:
          description: "State is the name to use in requests: the operator's id, a slash, and the state's name. The operator's name can replace its id, and either part alone is accepted if it is unambiguous."
          type: string
        operator:
          type: string
        operator_name:
          type: string
        name:
          type: string
        kind:
          description: "Kind is value, list or map."
          type: string
        key:
          description: "Key and Value are types, in a notation similar to Go: \"{shop int64, day string}\"."
          type: string
        value:
          type: string
        map_key:
          description: "MapKey is the key type of map state. Namespace is the type that distinguishes several values of one key, such as windows."
          type: string
        namespace:
          type: string
        life:
          description: "Life is the TTL of values in microseconds, or 0 if they never expire."
          type: integer
      required: [state, operator, operator_name, name, kind, key, value]
    StateList:
      description: "StateList lists the states of a job."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/StateInfo"}
      required: [items]
    StateQuery:
      description: "StateQuery looks up keys in one or more states. With AtEpoch, all values come from the same checkpoint."
      type: object
      properties:
        at:
          description: "At is AtNow (the default) or AtEpoch."
          type: string
        get:
          type: array
          items: {$ref: "#/components/schemas/StateGet"}
      required: [get]
    StorageMove:
      description: "Move is a cluster's latest move. It is zero if there has been none."
      type: object
      properties:
        request:
          $ref: "#/components/schemas/StorageRequest"
        from:
          type: string
        progress:
          $ref: "#/components/schemas/StorageProgress"
        started:
          description: "Started is in microseconds since 1970."
          type: integer
        revision:
          description: "Revision counts the recorded changes of all moves."
          type: integer
      required: [request, from, progress, started, revision]
    StorageProgress:
      description: "Progress is how far a move has come."
      type: object
      properties:
        phase:
          type: string
          enum: [copying, finishing, deleting, done, cancelled]
        bytes:
          description: "Bytes of the source's Total are in the destination."
          type: integer
        total:
          type: integer
        error:
          description: "Error is the reason why the last attempt has failed."
          type: string
      required: [phase, bytes, total]
    StorageRequest:
      description: "Request describes a move. Sending it again returns the move that it has started."
      type: object
      properties:
        job:
          description: "Job is empty for the databases."
          type: string
        to:
          type: string
        delete_source:
          description: "DeleteSource deletes the data at the old location after the move, except for its mark."
          type: boolean
        cancel:
          description: "Cancel abandons the move, unless the copy is already complete."
          type: boolean
      required: [to]
    StreamBroker:
      description: "Broker describes an agent that leads partitions."
      type: object
      properties:
        name:
          type: string
        id:
          description: "ID is the broker id that Kafka clients see."
          type: integer
        zone:
          type: string
        shards:
          description: "Shards has the numbers of the logs that the broker has open. Shard 0 is that of the coordinator."
          type: array
          items: {type: integer}
        partitions:
          description: "Partitions is the number of partitions that the broker leads."
          type: integer
        load:
          $ref: "#/components/schemas/StreamLoad"
        draining:
          type: boolean
        problem:
          description: "Problem is why the broker does not serve its partitions."
          type: string
      required: [name, id, shards, partitions, load]
    StreamExport:
      description: "Export is the progress of a stream's Iceberg table."
      type: object
      properties:
        lag:
          description: "Lag is the number of offsets that the table does not cover yet."
          type: integer
        error:
          description: "Error is the reason why the latest attempt has failed, if it has."
          type: string
        diverged:
          description: "Diverged reports that the log no longer continues the table."
          type: boolean
      required: [lag]
    StreamFetch:
      description: "Fetch is a request to read records."
      type: object
      properties:
        id:
          description: "ID is the ID of the stream. If it is set, the request fails for a later stream with the same name."
          type: string
        from:
          description: "From names the partitions, which are read in this order, and their first offsets."
          type: array
          items: {$ref: "#/components/schemas/StreamPosition"}
        limit:
          description: "Limit is the maximum number of records, up to 10000; default 100. A response also ends after about 1 MiB."
          type: integer
        wait_ms:
          description: "WaitMillis is how long to wait if there is no record, up to 20000."
          type: integer
      required: [from]
    StreamFetched:
      description: "Fetched holds records, in offset order within each partition."
      type: object
      properties:
        records:
          type: array
          items: {$ref: "#/components/schemas/StreamRecord"}
        next:
          description: "Next is the from field of the next request. The partitions that were not reached come first, so that none starves."
          type: array
          items: {$ref: "#/components/schemas/StreamPosition"}
      required: [records, next]
    StreamGroup:
      description: "Group describes a consumer group."
      type: object
      properties:
        name:
          type: string
        state:
          description: "State is Empty, PreparingRebalance, CompletingRebalance or Stable."
          type: string
        members:
          type: integer
        streams:
          description: "Streams names the streams in which the group has a committed offset or an assignment."
          type: array
          items: {type: string}
        lag:
          description: "Lag is the number of retained records after the committed offsets, in the partitions that have one."
          type: integer
        partitions:
          description: "Partitions has those with a committed offset or an assignment. Lists omit it."
          type: array
          items: {$ref: "#/components/schemas/StreamGroupPartition"}
        offline_partitions:
          description: "OfflinePartitions counts those whose leader does not answer. The lag omits them."
          type: integer
      required: [name, state, members, streams, lag]
    StreamGroupList:
      description: "GroupList holds all consumer groups, sorted by name."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/StreamGroup"}
      required: [items]
    StreamGroupPartition:
      description: "GroupPartition is the progress of a consumer group in a partition."
      type: object
      properties:
        stream:
          type: string
        partition:
          type: integer
        committed:
          description: "Committed is the offset of the next record to consume, or -1 if the group has committed none."
          type: integer
        end:
          type: integer
        lag:
          description: "Lag is the number of retained records after the committed offset, or 0 if there is no such offset."
          type: integer
        client:
          description: "Client is the client id and the host of the member to which the partition is assigned."
          type: string
        error:
          description: "Error is why the partition is offline. Its end and the lag are then unknown."
          type: string
      required: [stream, partition, committed, end, lag]
    StreamHeader:
      description: "Header is a header of a record. Its value has the same two forms as that of the record."
      type: object
      properties:
        key:
          type: string
        value:
          type: string
        value_base64:
          type: string
          contentEncoding: base64
      required: [key]
    StreamHold:
      description: "Hold keeps records of a stream for a source of the SQL server, which stores only their offsets."
      type: object
      properties:
        stream:
          type: string
        name:
          description: "Name identifies the hold within its stream."
          type: string
        holder:
          description: "Holder describes the source."
          type: string
        starts:
          description: "Starts has the first held offset of each partition."
          type: array
          items: {type: integer}
        wanted:
          description: "Wanted has, for each partition, the offset before which the holder must copy the records, so that the stream can delete them."
          type: array
          items: {type: integer}
        wants_all:
          description: "WantsAll means that the holder must copy all records, because the stream is to be compacted or deleted."
          type: boolean
      required: [stream, name, holder, starts, wanted]
    StreamHoldList:
      description: "HoldList has the holds of all streams."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/StreamHold"}
        offline:
          description: "Offline names the streams whose holds are missing, because the leader of a partition does not answer."
          type: array
          items: {type: string}
        version:
          description: "Version changes with the holds."
          type: string
      required: [items, version]
    StreamHoldRequest:
      description: "HoldRequest creates, advances or releases a hold. A stream that is to be compacted or deleted ignores the creation."
      type: object
      properties:
        id:
          description: "ID is the ID of the stream. If it is set, the request fails for a later stream with the same name."
          type: string
        name:
          type: string
        holder:
          type: string
        starts:
          description: "Starts has the offsets, by partition, to which the hold advances. A hold never moves back."
          type: array
          items: {type: integer}
        release:
          type: boolean
      required: [name]
    StreamIdentity:
      description: "Identity lets a client check that an address leads to the expected broker, before it sends a token there."
      type: object
      properties:
        agent:
          type: string
      required: [agent]
    StreamInfo:
      description: "Info describes a stream."
      type: object
      properties:
        name:
          type: string
        id:
          description: "ID distinguishes the stream from earlier ones with the same name."
          type: string
        partitions:
          type: integer
        records:
          description: "Records is the number of retained records."
          type: integer
        bytes:
          description: "Bytes is the approximate size of the retained records."
          type: integer
        config:
          description: "Config holds the settings that were set explicitly."
          type: object
          additionalProperties: {type: string}
        defaults:
          description: "Defaults holds the cluster-wide defaults that apply, because Config lacks their settings."
          type: object
          additionalProperties: {type: string}
        ranges:
          description: "Ranges has an element for each partition. Lists omit it."
          type: array
          items: {$ref: "#/components/schemas/StreamRange"}
        sinks:
          description: "Sinks has the sinks of the jobs that have written to the stream. Lists omit it."
          type: array
          items: {$ref: "#/components/schemas/StreamSink"}
        export:
          description: "Export is set if the stream is exported to an Iceberg table. Lists omit it."
          $ref: "#/components/schemas/StreamExport"
        holds:
          description: "Holds has those of the sources whose rows the stream stores. Lists omit it."
          type: array
          items: {$ref: "#/components/schemas/StreamHold"}
        offline_partitions:
          description: "OfflinePartitions counts the partitions whose leader does not answer. The totals omit them."
          type: integer
        moves:
          description: "Moves has the moves in progress, and then the recent ones, newest first. Only a partial description has it."
          type: array
          items: {$ref: "#/components/schemas/StreamMove"}
      required: [name, id, partitions, records, bytes, config]
    StreamLeaders:
      description: "Leaders tells a job where to read and write the partitions of a stream. It is empty unless the streams are spread, and may be outdated."
      type: object
      properties:
        partitions:
          description: "Partitions has, for each partition, the index of its element in the list of shards."
          type: array
          items: {type: integer}
        shards:
          type: array
          items: {$ref: "#/components/schemas/StreamShard"}
        relayed:
          description: "Relayed means that the caller cannot authenticate to other agents, and that the one which has answered reads from the leaders for it."
          type: boolean
    StreamList:
      description: "List is a page of streams, sorted by name."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/StreamInfo"}
        next:
          description: "Next is the cursor of the next page, if there is one."
          type: string
      required: [items]
    StreamLoad:
      description: "Load is the recent traffic of a partition or a broker, per second."
      type: object
      properties:
        bytes_in:
          type: integer
        bytes_out:
          type: integer
        requests:
          type: integer
      required: [bytes_in, bytes_out, requests]
    StreamMarker:
      description: "Marker is a commit marker: it records the latest checkpoint that a sink has written to a stream."
      type: object
      properties:
        attempt:
          type: integer
        checkpoint:
          type: integer
        run:
          description: "Run identifies the process that owns the sink. It is empty if there is no marker."
          type: string
        expendable:
          description: "Expendable means that no job will resume from the marker."
          type: boolean
      required: [attempt, checkpoint, run]
    StreamMove:
      description: "Move is the reassignment of a partition from one broker to another. It copies no records."
      type: object
      properties:
        stream:
          type: string
        partition:
          type: integer
        from:
          type: string
        to:
          type: string
        started_ms:
          description: "StartedMillis is 0 if the move began under an earlier coordinator."
          type: integer
        finished:
          type: boolean
        pause_ms:
          description: "PauseMillis is how long the partition of a finished move accepted no writes."
          type: integer
      required: [stream, partition, from, to]
    StreamNode:
      description: "Node describes an agent that stores replicas."
      type: object
      properties:
        name:
          type: string
        zone:
          type: string
        draining:
          type: boolean
        problem:
          description: "Problem is why the leader does not use the agent."
          type: string
        replicas:
          type: integer
        bytes:
          type: integer
        free_bytes:
          type: integer
      required: [name, replicas, bytes, free_bytes]
    StreamPosition:
      description: "Position is an offset in a partition."
      type: object
      properties:
        partition:
          type: integer
        offset:
          type: integer
      required: [partition, offset]
    StreamPositions:
      description: "Positions holds offsets in a stream."
      type: object
      properties:
        id:
          description: "ID is the ID of the stream. If a request has one, it fails for a later stream with the same name."
          type: string
        items:
          type: array
          items: {$ref: "#/components/schemas/StreamPosition"}
      required: [items]
    StreamProduce:
      description: "Produce is a request to append records. Either all of them are stored, or none."
      type: object
      properties:
        id:
          description: "ID is the ID of the stream. If it is set, the request fails for a later stream with the same name."
          type: string
        records:
          type: array
          items: {$ref: "#/components/schemas/StreamRecord"}
      required: [records]
    StreamRange:
      description: "Range describes the records of a partition."
      type: object
      properties:
        partition:
          type: integer
        start:
          description: "Start is the offset of the first retained record."
          type: integer
        end:
          description: "End is the offset that the next record will get."
          type: integer
        bytes:
          type: integer
        unstable:
          description: "Unstable is the number of offsets from the first record of an open transaction on. They cannot be read yet."
          type: integer
        leader:
          description: "Leader is the name of the broker that serves the partition. It and the fields below are set only if the streams are spread."
          type: string
        leader_epoch:
          description: "LeaderEpoch rises with each move and each failover."
          type: integer
        moving_to:
          description: "MovingTo is the name of the next leader during a move."
          type: string
        load:
          $ref: "#/components/schemas/StreamLoad"
        error:
          description: "Error is why the partition is offline. Its offsets and its size are then unknown."
          type: string
      required: [partition, start, end, bytes]
    StreamRead:
      description: "Read requests record batches. The response has a frame for each split that has records, with the split's index. The first and last batches may exceed the split. An empty frame means that the response had no room for the records."
      type: object
      properties:
        id:
          type: string
        pin:
          type: string
        splits:
          type: array
          items: {$ref: "#/components/schemas/StreamSplit"}
        wait_ms:
          description: "WaitMillis is how long to wait if no split has records."
          type: integer
        split_bytes:
          description: "SplitBytes is the size after which no batch is added for a split. By default, the splits share 8 MiB."
          type: integer
      required: [id, splits]
    StreamReassignment:
      description: "Reassignment is a request to move partitions to a broker."
      type: object
      properties:
        id:
          description: "ID is the ID of the stream. If it is set, the request fails for a later stream with the same name."
          type: string
        partitions:
          description: "Partitions defaults to all partitions of the stream."
          type: array
          items: {type: integer}
        broker:
          description: "Broker is the name or the broker id of the new leader."
          type: string
        cancel:
          description: "Cancel, instead of a broker, cancels the moves of the partitions that are in progress."
          type: boolean
    StreamRecord:
      description: "Record is a record of a stream. A key or value is a string if it is valid UTF-8, and otherwise is in the base64 field. It is null if both fields are absent."
      type: object
      properties:
        partition:
          description: "Partition is optional for a producer. By default, the key chooses it as in Kafka's Java client."
          type: integer
        offset:
          description: "Offset is ignored in a request."
          type: integer
        timestamp_ms:
          description: "Timestamp is optional for a producer, and defaults to the server's time."
          type: integer
        key:
          type: string
        key_base64:
          type: string
          contentEncoding: base64
        value:
          type: string
        value_base64:
          type: string
          contentEncoding: base64
        headers:
          type: array
          items: {$ref: "#/components/schemas/StreamHeader"}
    StreamShard:
      description: "Shard says which broker has a log open. Only the number is set while none has."
      type: object
      properties:
        number:
          type: integer
        broker:
          type: string
        agent:
          description: "Agent is the id of the broker's agent, and URL the address of its HTTP API."
          type: string
        url:
          type: string
      required: [number]
    StreamSink:
      description: "Sink describes a sink that has written to a stream."
      type: object
      properties:
        name:
          description: "Name is JOB/OPERATOR."
          type: string
        marker:
          $ref: "#/components/schemas/StreamMarker"
        oldest:
          description: "Oldest is the first checkpoint that a version can name."
          type: integer
        time_ms:
          description: "TimeMillis is the time of the latest commit."
          type: integer
      required: [name, marker, oldest, time_ms]
    StreamSpec:
      description: "Spec is a request to create or alter a stream."
      type: object
      properties:
        partitions:
          description: "Partitions is the number of partitions. If it is 0, a new stream gets the agent's default, and an existing one keeps its number."
          type: integer
        config:
          description: "Config holds settings, by the names of Kafka's topic configuration. Other settings do not change."
          type: object
          additionalProperties: {type: string}
        unset:
          description: "Unset names settings that return to their defaults."
          type: array
          items: {type: string}
        release_holds:
          description: "ReleaseHolds removes all holds, so that sources lose the rows of any records that the stream deletes before they are copied."
          type: boolean
    StreamSplit:
      description: "Split is a range of offsets in a partition."
      type: object
      properties:
        partition:
          type: integer
        start:
          type: integer
        end:
          description: "End is the offset after the last record, or -1 if there is no end."
          type: integer
        previous:
          description: "Previous, if not 0, is the CRC-32C of the first 21 bytes of the batch that contains the offset before Start. A read fails if the stream has another batch there, as it may after a restore."
          type: integer
      required: [partition, start, end]
    StreamStatus:
      description: "Status describes where the streams are stored."
      type: object
      properties:
        storage:
          description: "Storage is local, replicated or bucket."
          type: string
        leader:
          description: "Leader is the name of the server that coordinates the streams. Unless they are spread, it also leads all partitions."
          type: string
        problem:
          description: "Problem is why records are being rejected, if they are."
          type: string
        misconfigured:
          description: "Misconfigured names the servers whose streams.storage or streams.bucket differs from the leader's."
          type: array
          items: {type: string}
        fragments:
          description: "Fragments counts the parts of the replicated files."
          type: integer
        under_replicated:
          description: "UnderReplicated counts the fragments with fewer than three complete and reachable replicas."
          type: integer
        unavailable:
          description: "Unavailable counts the fragments with no such replica."
          type: integer
        nodes:
          type: array
          items: {$ref: "#/components/schemas/StreamNode"}
        spread:
          description: "Spread means that all brokers lead partitions. Only then are the fields below set."
          type: boolean
        brokers:
          type: array
          items: {$ref: "#/components/schemas/StreamBroker"}
        offline_partitions:
          description: "OfflinePartitions counts the partitions whose leader does not answer."
          type: integer
        moves:
          description: "Moves has the moves in progress, and then the recent ones, newest first."
          type: array
          items: {$ref: "#/components/schemas/StreamMove"}
        relayed_bytes:
          description: "RelayedBytes is the size of the batches that jobs have read or committed through this coordinator, instead of the partitions' leaders."
          type: integer
      required: [storage, leader, fragments, under_replicated, unavailable]
    StreamVersion:
      description: "Version is the retained part of what a stream contained at one moment."
      type: object
      properties:
        id:
          type: string
        pin:
          description: "Pin protects the version from retention, until no read has named it for ten minutes."
          type: string
        splits:
          description: "Splits are ranges that can be read in parallel, sorted by partition and offset."
          type: array
          items: {$ref: "#/components/schemas/StreamSplit"}
      required: [id, pin, splits]
    StreamVersionRequest:
      description: "VersionRequest selects a version of a stream. Without a time or a checkpoint, it selects the latest."
      type: object
      properties:
        time_ms:
          description: "TimeMillis selects the records that were appended up to that time, whatever their timestamps."
          type: integer
        checkpoint:
          description: "Checkpoint selects the records that were present when a job had committed that checkpoint."
          type: integer
        job:
          description: "Job may be empty if only one job has written to the stream."
          type: string
    Submitted:
      description: "Submitted is the response to a job submission."
      type: object
      properties:
        job:
          type: string
        version:
          type: integer
        dry_run:
          description: "DryRun reports that nothing was changed."
          type: boolean
        finished:
          description: "Finished reports that the job's latest checkpoint is its final one, so that the new version processes no input."
          type: boolean
        notes:
          description: "Notes holds human-readable remarks on what happens or would happen, such as which version is replaced and what the job waits for."
          type: array
          items: {type: string}
        index:
          type: integer
      required: [job, version, dry_run, index]
    SubtaskList:
      description: "SubtaskList has the metrics of each subtask of one operator, ordered by index."
      type: object
      properties:
        job:
          type: string
        operator:
          description: "Operator is the operator's ID."
          type: string
        attempt:
          type: integer
        items:
          type: array
          items: {$ref: "#/components/schemas/SubtaskStats"}
      required: [job, operator, attempt, items]
    SubtaskStats:
      description: "SubtaskStats has the metrics of one subtask of an operator. Rates and shares cover at least the last 5 seconds."
      type: object
      properties:
        subtask:
          description: "Subtask is the index, from 0."
          type: integer
        alloc:
          description: "Alloc is the executor that runs the subtask."
          type: string
        records_in:
          description: "RecordsIn and RecordsOut count from the start of the attempt."
          type: integer
        records_out:
          type: integer
        rate_in:
          description: "RateIn and RateOut are in records per second."
          type: number
        rate_out:
          type: number
        busy:
          description: "Busy and Backpressured are shares of the time of the subtask's chain, from 0 to 1."
          type: number
        backpressured:
          type: number
        watermark:
          description: "Watermark is in microseconds since 1970. It is absent until the subtask has one."
          type: integer
        state_bytes:
          type: integer
      required: [subtask, records_in, records_out, rate_in, rate_out, busy, backpressured, state_bytes]
