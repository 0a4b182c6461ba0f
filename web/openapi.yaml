# Made from the routes in this folder and the types in api; see openapi_test.go.
openapi: 3.1.0
info:
  title: Weir
  version: v1
  description: "The HTTP API of a cluster. Fields may be added to answers; none goes or changes its meaning. Times are microseconds since 1970. Every error has the form of ErrorBody. A server that does not lead sends requests on to the leader, or says where it is by 307."
security:
  - token: []
paths:
  /v1/health:
    get:
      operationId: health
      summary: "Whether this server can do its work"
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
      summary: "This document"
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
      summary: "Have a browser send a token from then on, in a cookie that no page can read"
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
      summary: "Have a browser forget its token"
      description: "Takes a token with the role read."
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Caller"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/caller:
    get:
      operationId: getCaller
      summary: "Who asks, and what they may do"
      description: "Takes a token with the role read."
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Caller"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/leader:
    get:
      operationId: leader
      summary: "Who leads"
      description: "Takes a token with the role read."
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/LeaderInfo"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/members:
    get:
      operationId: listMembers
      summary: "The agents that gossip knows"
      description: "Takes a token with the role read."
      parameters:
        - {name: limit, in: query, description: "how many items at most, 1 to 1000; 100 if it is not given", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next of the page before", schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/MemberList"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs:
    get:
      operationId: listJobs
      summary: "The jobs, those that have ended too"
      description: "Takes a token with the role read."
      parameters:
        - {name: limit, in: query, description: "how many items at most, 1 to 1000; 100 if it is not given", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next of the page before", schema: {type: string}}
        - {name: wait, in: query, description: "answer when the index is above this one, or after the time of wait_for", schema: {type: integer}}
        - {name: wait_for, in: query, description: "how long to wait, such as 10s; 30s if it is not given, at most 60s", schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/JobList"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: submitJob
      summary: "Hand in a job, or a new version of one"
      description: "Takes a token with the role submit."
      parameters:
        - {name: dry_run, in: query, description: "only say what would happen", schema: {type: boolean}}
        - {name: request, in: query, description: "a name for this submission, for who may have to send it again: with the same one it is taken once", schema: {type: string}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/JobSpec"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Submitted"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}:
    get:
      operationId: getJob
      summary: "A job with its executors"
      description: "Takes a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: wait, in: query, description: "answer when the index is above this one, or after the time of wait_for", schema: {type: integer}}
        - {name: wait_for, in: query, description: "how long to wait, such as 10s; 30s if it is not given, at most 60s", schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/JobInfo"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: deleteJob
      summary: "Delete an ended job; its checkpoints and savepoints remain"
      description: "Takes a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/graph:
    get:
      operationId: getGraph
      summary: "The plan that a job runs"
      description: "Takes a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/JobGraph"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/stats:
    get:
      operationId: getStats
      summary: "What a job does just now"
      description: "Takes a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/JobStats"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/history:
    get:
      operationId: getHistory
      summary: "How a job has done in the last hour"
      description: "Takes a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/JobHistory"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/events:
    get:
      operationId: listEvents
      summary: "What happened to a job"
      description: "Takes a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: limit, in: query, description: "how many items at most, 1 to 1000; 100 if it is not given", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next of the page before", schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/JobEventList"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/events/stream:
    get:
      operationId: streamEvents
      summary: "What happened to a job, and what happens, until it has ended"
      description: "Takes a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: cursor, in: query, description: "the sequence number behind which to begin", schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: "A line of JSON for each; empty lines say that the server is there; an error after the first line is the last line"
          content: {application/x-ndjson: {schema: {$ref: "#/components/schemas/JobEvent"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/logs:
    get:
      operationId: readLogs
      summary: "What a job's executors wrote"
      description: "Takes a token with the role data."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: alloc, in: query, description: "only of this executor", schema: {type: string}}
        - {name: stream, in: query, description: "only stdout or stderr", schema: {type: string}}
        - {name: tail, in: query, description: "how many lines of each executor at most, 0 to 10000; 200 if it is not given", schema: {type: integer}}
        - {name: follow, in: query, description: "go on with lines that come, until the job has ended", schema: {type: boolean}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: "A line of JSON for each; empty lines say that the server is there; an error after the first line is the last line"
          content: {application/x-ndjson: {schema: {$ref: "#/components/schemas/LogLine"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/profile:
    get:
      operationId: profileJob
      summary: "A profile of an executor of a job, for go tool pprof"
      description: "Takes a token with the role admin."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: kind, in: query, description: "cpu, trace, heap, allocs, goroutine, mutex, block or threadcreate; cpu if it is not given", schema: {type: string}}
        - {name: seconds, in: query, description: "for how long what is sampled is, 1 to 120; 10 if it is not given", schema: {type: integer}}
        - {name: alloc, in: query, description: "of this executor; of the job's coordinator if it is not given", schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/flame:
    get:
      operationId: getFlame
      summary: "Where the tasks of an operator spend their time, by function"
      description: "Takes a token with the role admin."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: operator, in: query, description: "the id of the operator", schema: {type: string}}
        - {name: seconds, in: query, description: "for how long what is sampled is, 1 to 120; 10 if it is not given", schema: {type: integer}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Flame"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/subtasks:
    get:
      operationId: listSubtasks
      summary: "The metrics of each subtask of an operator"
      description: "Takes a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: operator, in: query, description: "the ID of the operator", schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/SubtaskList"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/checkpoints/history:
    get:
      operationId: getCheckpointHistory
      summary: "The recent checkpoints of a running job with their timing, including pending and aborted ones"
      description: "Takes a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/CheckpointHistory"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/states:
    get:
      operationId: listStates
      summary: "The keyed states of a job that runs, with their types"
      description: "Takes a token with the role read."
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
      summary: "What a state of a job that runs has for a key"
      description: "Takes a token with the role data."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: state, in: query, description: "OPERATOR/NAME, as listStates shows it, or one of them where that is enough", schema: {type: string}}
        - {name: key, in: query, description: "the key: text as it is, all else as JSON", schema: {type: string}}
        - {name: map_key, in: query, description: "of a map, only the value of this key; all if it is not given", schema: {type: string}}
        - {name: namespace, in: query, description: "of a state with several values for each key, only the one of this namespace, such as a window", schema: {type: string}}
        - {name: at, in: query, description: "now, or epoch: as it was at the newest one that is committed; now if it is not given", schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StateAnswer"}}}
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: getStates
      summary: "What states of a job that runs have for many keys, all of one epoch if that is wanted"
      description: "Takes a token with the role data."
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
      summary: "A connection for many look-ups in a second, as package client has them"
      description: "Takes a token with the role data."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/vnd.weir.state: {schema: {type: string}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/state/scan:
    get:
      operationId: scanState
      summary: "The entries of a state at the newest epoch, page by page"
      description: "Takes a token with the role data."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: state, in: query, description: "OPERATOR/NAME, as listStates shows it, or one of them where that is enough", schema: {type: string}}
        - {name: limit, in: query, description: "how many entries at most, 1 to 10000; 100 if it is not given", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next of the page before, which all pages are of one epoch with", schema: {type: string}}
        - {name: from, in: query, description: "only keys from this one on, in the order of their type: text as it is, all else as JSON; all pages have the range of the first", schema: {type: string}}
        - {name: to, in: query, description: "only keys before this one", schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/StateAnswer"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/sample:
    get:
      operationId: sampleRecords
      summary: "Some of the records that pass an edge of a job's graph"
      description: "Takes a token with the role data."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: edge, in: query, description: "the id of the edge, as the graph has it", schema: {type: string}}
        - {name: records, in: query, description: "how many at most, 1 to 200; 20 if it is not given", schema: {type: integer}}
        - {name: seconds, in: query, description: "for how long to look if fewer come, 1 to 60; 2 if it is not given", schema: {type: integer}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Sample"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/checkpoints:
    get:
      operationId: listCheckpoints
      summary: "The checkpoints of a job that are kept"
      description: "Takes a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: limit, in: query, description: "how many items at most, 1 to 1000; 100 if it is not given", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next of the page before", schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/CheckpointList"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/savepoints:
    get:
      operationId: listSavepoints
      summary: "The savepoints of a job"
      description: "Takes a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: limit, in: query, description: "how many items at most, 1 to 1000; 100 if it is not given", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next of the page before", schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/CheckpointList"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/stop:
    post:
      operationId: stopJob
      summary: "End the sources of a job, and let it finish"
      description: "Takes a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/cancel:
    post:
      operationId: cancelJob
      summary: "End a job as it is"
      description: "Takes a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/save:
    post:
      operationId: saveJob
      summary: "Take a savepoint; with stop, end the job with it"
      description: "Takes a token with the role submit."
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
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/restart:
    post:
      operationId: restartJob
      summary: "Start a job again from its newest checkpoint"
      description: "Takes a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/rollback:
    post:
      operationId: rollbackJob
      summary: "Have an earlier version of a job go on from its newest checkpoint"
      description: "Takes a token with the role submit."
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
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/jobs/{job}/rescale:
    post:
      operationId: rescaleJob
      summary: "Give a job another parallelism"
      description: "Takes a token with the role submit."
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
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/schedules:
    get:
      operationId: listSchedules
      summary: "List the cron schedules, each with its latest run"
      description: "Takes a token with the role read."
      parameters:
        - {name: limit, in: query, description: "how many items at most, 1 to 1000; 100 if it is not given", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next of the page before", schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/ScheduleList"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
    post:
      operationId: setSchedule
      summary: "Create or replace the cron schedule of a job"
      description: "Takes a token with the role submit."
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
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/schedules/{job}:
    get:
      operationId: getSchedule
      summary: "Get a schedule and its run history"
      description: "Takes a token with the role read."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
        - {name: wait, in: query, description: "answer when the index is above this one, or after the time of wait_for", schema: {type: integer}}
        - {name: wait_for, in: query, description: "how long to wait, such as 10s; 30s if it is not given, at most 60s", schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/ScheduleInfo"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
    delete:
      operationId: deleteSchedule
      summary: "Delete a schedule and its run history"
      description: "Takes a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/schedules/{job}/pause:
    post:
      operationId: pauseSchedule
      summary: "Pause a schedule"
      description: "Takes a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/schedules/{job}/resume:
    post:
      operationId: resumeSchedule
      summary: "Resume a paused schedule"
      description: "Takes a token with the role submit."
      parameters:
        - {name: job, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/schedules/{job}/run:
    post:
      operationId: runSchedule
      summary: "Start a run of a schedule now"
      description: "Takes a token with the role submit."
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
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/sql:
    post:
      operationId: runSQL
      summary: "Run a text of SQL on this server while the request lasts, and show its result"
      description: "Takes a token with the role submit."
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/SQLRequest"}}}
      responses:
        "200":
          description: "A line of JSON for each; empty lines say that the server is there; an error after the first line is the last line"
          content: {application/x-ndjson: {schema: {$ref: "#/components/schemas/SQLView"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/artifacts/{hash}:
    get:
      operationId: getArtifact
      summary: "Whether a program is there"
      description: "Takes a token with the role read."
      parameters:
        - {name: hash, in: path, required: true, schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/ArtifactInfo"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
    put:
      operationId: putArtifact
      summary: "Upload a program; its hash is that of the body"
      description: "Takes a token with the role submit."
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
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/nodes:
    get:
      operationId: listNodes
      summary: "The agents, as the leader sees them"
      description: "Takes a token with the role read."
      parameters:
        - {name: limit, in: query, description: "how many items at most, 1 to 1000; 100 if it is not given", schema: {type: integer}}
        - {name: cursor, in: query, description: "the next of the page before", schema: {type: string}}
        - {name: wait, in: query, description: "answer when the index is above this one, or after the time of wait_for", schema: {type: integer}}
        - {name: wait_for, in: query, description: "how long to wait, such as 10s; 30s if it is not given, at most 60s", schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/NodeList"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/nodes/{node}:
    get:
      operationId: getNode
      summary: "An agent"
      description: "Takes a token with the role read."
      parameters:
        - {name: node, in: path, required: true, schema: {type: string}}
        - {name: wait, in: query, description: "answer when the index is above this one, or after the time of wait_for", schema: {type: integer}}
        - {name: wait_for, in: query, description: "how long to wait, such as 10s; 30s if it is not given, at most 60s", schema: {type: string}}
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/NodeInfo"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/nodes/{node}/drain:
    post:
      operationId: drainNode
      summary: "Give an agent nothing new, and empty it"
      description: "Takes a token with the role admin."
      parameters:
        - {name: node, in: path, required: true, schema: {type: string}}
        - {name: deadline, in: query, description: "end executors that have no other place after this long, as 90s or 10m; never if it is not given", schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/nodes/{node}/undrain:
    post:
      operationId: undrainNode
      summary: "Give work to an agent again"
      description: "Takes a token with the role admin."
      parameters:
        - {name: node, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /metrics:
    get:
      operationId: metrics
      summary: "What goes on in this agent and its executors, for Prometheus"
      description: "Takes a token with the role read."
      responses:
        "200":
          description: OK
          content: {text/plain: {schema: {type: string}}}
        default:
          $ref: "#/components/responses/Error"
  /debug/pprof:
    get:
      operationId: profiles
      summary: "The profiles that can be taken of this agent"
      description: "Takes a token with the role admin."
      responses:
        "200":
          description: OK
          content: {text/plain: {schema: {type: string}}}
        default:
          $ref: "#/components/responses/Error"
  /debug/pprof/{kind}:
    get:
      operationId: profile
      summary: "A profile of this agent, for go tool pprof: profile is that of the CPU"
      description: "Takes a token with the role admin."
      parameters:
        - {name: kind, in: path, required: true, schema: {type: string}}
        - {name: seconds, in: query, description: "for how long what is sampled is, 1 to 120; 10 if it is not given", schema: {type: integer}}
        - {name: debug, in: query, description: "taken and passed over: there is one form", schema: {type: integer}}
      responses:
        "200":
          description: OK
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/audit:
    get:
      operationId: readAudit
      summary: "The newest requests that changed something or were refused, as all servers have written them down"
      description: "Takes a token with the role admin."
      parameters:
        - {name: limit, in: query, description: "how many at most, 1 to 1000; 100 if it is not given", schema: {type: integer}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/AuditList"}}}
        default:
          $ref: "#/components/responses/Error"
  /v1/gossip/keys:
    get:
      operationId: listGossipKeys
      summary: "The names of the keys that gossip is sealed with, and who has them"
      description: "Takes a token with the role admin."
      parameters:
        - {name: stale, in: query, description: "answer from what this server knows, though it may not lead", schema: {type: boolean}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/GossipKeyList"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/gossip/keys/add:
    post:
      operationId: addGossipKey
      summary: "Have all agents open what is sealed with a key"
      description: "Takes a token with the role admin."
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/GossipKeyRequest"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/GossipKeyList"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/gossip/keys/use:
    post:
      operationId: useGossipKey
      summary: "Have all agents seal with a key that all have"
      description: "Takes a token with the role admin."
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/GossipKeyRequest"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/GossipKeyList"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
  /v1/gossip/keys/remove:
    post:
      operationId: removeGossipKey
      summary: "Have all agents forget a key that none uses"
      description: "Takes a token with the role admin."
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/GossipKeyRequest"}}}
      responses:
        "200":
          description: OK
          content: {application/json: {schema: {$ref: "#/components/schemas/GossipKeyList"}}}
        "307":
          description: The leader is at the Location
        default:
          $ref: "#/components/responses/Error"
components:
  securitySchemes:
    token:
      type: http
      scheme: bearer
      description: "weir token create makes one. A role includes those before it: read, data, submit, admin."
  responses:
    Error:
      description: "It did not work: the status goes with the code"
      content: {application/json: {schema: {$ref: "#/components/schemas/ErrorBody"}}}
  schemas:
    AgentProblem:
      description: "AgentProblem is what is wrong with an agent."
      type: object
      properties:
        agent:
          type: string
        error:
          type: string
      required: [agent, error]
    Alloc:
      description: "Alloc is one executor."
      type: object
      properties:
        id:
          type: string
        job:
          type: string
        node:
          type: string
        version:
          description: "Version is the job's."
          type: integer
        coordinator:
          type: boolean
        slots:
          type: integer
        term:
          description: "Term counts up with each new coordinator of the job: who has heard of a higher one refuses a lower."
          type: integer
        try:
          description: "Try is how many of the job's executors had failed in a row when it was started: who starts the next one waits the longer for it, and in the end gives up."
          type: integer
        stop:
          description: "Stop asks the agent to end it."
          type: boolean
      required: [id, job, node, version, coordinator, slots, term]
    AllocInfo:
      description: "AllocInfo is one executor of a job, with what its agent tells of it."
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
      description: "AllocStatus is what an agent tells of one."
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
          description: "Data is where its partitions are served, Control where a coordinator is dialled."
          type: string
        control:
          type: string
        exit:
          description: "Exit says how it ended, for people: code or signal, with its last lines."
          type: string
        exit_code:
          type: integer
        lines:
          type: array
          items: {type: string}
        job_report:
          description: "Job is what a coordinator tells of its job, nil where nothing has changed."
          $ref: "#/components/schemas/JobReport"
        summary:
          description: "Summary is the ended executor's part of the job's JobSummary, as JSON. Only agents send it; responses never contain it."
          type: string
      required: [alloc, state]
    ArtifactInfo:
      description: "ArtifactInfo is a program that the cluster has."
      type: object
      properties:
        hash:
          description: "Hash is \"sha256:\" and 64 hex digits."
          type: string
        size:
          type: integer
      required: [hash, size]
    AuditEntry:
      description: "AuditEntry is a request that changed something, or was refused for who sent it, as a server has written it down."
      type: object
      properties:
        time:
          description: "in microseconds since 1970"
          type: integer
        server:
          description: "the name of the one that wrote it"
          type: string
        request:
          description: "Request counts the server's."
          type: integer
        what:
          description: "What is the operationId of the request."
          type: string
        about:
          description: "About is the job, agent or program; Detail what was wanted of it."
          type: string
        detail:
          type: string
        who:
          description: "Who is the name of the token, Role what it may; empty for one that is not known."
          type: string
        role:
          type: string
        from:
          description: "From is the address that it came from, Certificate the name in its certificate."
          type: string
        certificate:
          type: string
        forwarded_for:
          description: "ForwardedFor is the address that another server has told, if the request came from one; ForwardedTo is the server that it was sent on to."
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
      description: "AuditList is the newest entries of all servers, oldest first."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/AuditEntry"}
        missing:
          description: "Missing are the names of servers that could not be asked."
          type: array
          items: {type: string}
      required: [items]
    Autoscale:
      description: "Autoscale is between what bounds the leader may choose a job's parallelism by what it measures, and how. Figures that are 0 are the default."
      type: object
      properties:
        min:
          type: integer
        max:
          type: integer
        utilization:
          description: "Utilization is the share of the time in which subtasks should be busy. Default 0.7."
          type: number
        up_after:
          description: "UpAfter is for how long more must have been wanted, DownAfter for how long less would have been enough, Settle how long nothing is measured after a change. In microseconds; defaults 15 s, 5 min and 30 s."
          type: integer
        down_after:
          type: integer
        settle:
          type: integer
        dry_run:
          description: "DryRun has the leader only say, as events, what it would do."
          type: boolean
      required: [min, max]
    AutoscaleInfo:
      description: "AutoscaleInfo is what was decided about a job's parallelism, and why."
      type: object
      properties:
        time:
          description: "Time is when that was, in microseconds since 1970."
          type: integer
        decision:
          description: "Decision is a line for people: stay, go or would go, to what, and why."
          type: string
        figures:
          description: "Figures are what was measured of each chain. A server that does not lead has none."
          type: array
          items: {type: string}
      required: [time, decision]
    Caller:
      description: "Caller is who asks."
      type: object
      properties:
        name:
          description: "Name is that of the token, empty on a server without tokens."
          type: string
        role:
          description: "Role is what the caller may do: read, data, submit or admin. Each includes those before it."
          type: string
        version:
          description: "Version is the server's."
          type: string
      required: [role, version]
    CheckpointBook:
      description: "CheckpointBook is the records of one operator, over all its subtasks."
      type: object
      properties:
        operator:
          type: string
        read:
          description: "Read is what a source read; In and Out what came into others, and out of them."
          type: integer
        in:
          type: integer
        out:
          type: integer
        prepared:
          description: "Prepared is what a sink had ready to be made visible, Committed what its outside has confirmed, where it can."
          type: integer
        committed:
          type: integer
      required: [operator]
    CheckpointChain:
      description: "CheckpointChain is what the tasks of one chain have put into a checkpoint."
      type: object
      properties:
        chain:
          description: "Chain is its id, which is that of its first operator."
          type: string
        bytes:
          description: "Bytes is the size of its state, AddedBytes what was not in storage before."
          type: integer
        added_bytes:
          type: integer
        took:
          description: "Took is from the barrier until the slowest subtask had stored its state, Pause how long one stood still for it at most; in microseconds."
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
          description: "Location is where a savepoint is."
          type: string
        tasks:
          description: "Tasks are those whose state is in it. Of a savepoint neither they nor its size are known."
          type: integer
        files:
          type: integer
        bytes:
          type: integer
        added_bytes:
          description: "AddedBytes is what was not in storage before."
          type: integer
        duration:
          description: "Duration is the end-to-end duration from the trigger to the commit, in microseconds. It is known while the checkpoint is in the job's CheckpointHistory."
          type: integer
        start_delay:
          description: "StartDelay is the longest time that a task waited for the barrier, in microseconds. It is known when Duration is."
          type: integer
        parts:
          description: "Parts are what it is made of; of a savepoint's place they are not known."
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
      description: "CheckpointParts are those of a checkpoint, by whose tasks have written them."
      type: object
      properties:
        chains:
          type: array
          items: {$ref: "#/components/schemas/CheckpointChain"}
        books:
          description: "Books are what its operators had counted by then, since the job began. There is no checkpoint where they do not fit together."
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
    Done:
      description: "Done is the answer to a request that changed something."
      type: object
      properties:
        message:
          description: "Message says for people what happens now."
          type: string
        location:
          description: "Location is that of a savepoint."
          type: string
        version:
          description: "Version is the job's new one, where there is one."
          type: integer
        index:
          description: "Index is that of the change: a read with wait=index-1 sees it."
          type: integer
      required: [message, index]
    Error:
      description: "Error is why a request was refused or did not work."
      type: object
      properties:
        code:
          type: string
          enum: [invalid, unauthenticated, forbidden, not_found, method_not_allowed, conflict, too_large, unsupported_media_type, too_many_requests, internal, unavailable, no_leader, timeout]
        message:
          description: "Message says what happened."
          type: string
        hint:
          description: "Hint says what to do about it."
          type: string
        retryable:
          description: "Retryable says that the same request may succeed later, and that nothing was changed by this one."
          type: boolean
      required: [code, message, retryable]
    ErrorBody:
      description: "ErrorBody is the body of every answer that is not a success."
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
      description: "GossipKey is a key that gossip is sealed with. Its name is the beginning of its hash: the key itself is never told."
      type: object
      properties:
        name:
          type: string
        agents:
          description: "Agents have it and open what is sealed with it; Users seal with it."
          type: array
          items: {type: string}
        users:
          type: array
          items: {type: string}
      required: [name, agents, users]
    GossipKeyList:
      description: "GossipKeyList is the keys of all agents that are here."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/GossipKey"}
        problems:
          description: "Problems are agents that could not be asked, or could not do it, by name."
          type: array
          items: {$ref: "#/components/schemas/AgentProblem"}
      required: [items]
    GossipKeyRequest:
      description: "GossipKeyRequest says which key. To add one takes the key itself, 32 bytes in base64; to use or remove one its name."
      type: object
      properties:
        name:
          type: string
        key:
          type: string
          contentEncoding: base64
    GraphChain:
      description: "GraphChain is operators fused into one task for each subtask."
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
          description: "Blocking says that the consumers start when the producers have ended."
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
          description: "From is the operator of the same chain that calls it; the first one has none."
          type: string
        edge:
          description: "Edge is the one by which it gets its records from there."
          type: string
      required: [id, name, kind]
    Health:
      description: "Health says whether a server can do its work."
      type: object
      properties:
        status:
          description: "Status is ok, or starting, or no_leader."
          type: string
        version:
          type: string
      required: [status, version]
    JobEvent:
      description: "JobEvent is something that happened to a job."
      type: object
      properties:
        seq:
          description: "Seq counts a job's events, from 1; the oldest are forgotten."
          type: integer
        time:
          description: "Time is in microseconds since 1970."
          type: integer
        kind:
          description: "Kind is one word: submitted, placed, started, failed, restarted, rescaled, ended."
          type: string
        message:
          description: "Message is for people."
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
          description: "Task is chain/subtask, where it is about one."
          type: string
        by:
          description: "By is who asked for it, where somebody did."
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
      description: "JobGraph is the plan that a job runs: chains of operators and the exchanges between them."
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
          description: "Regions are the ids of chains that are scheduled, failed and restarted together."
          type: array
          items: {type: array, items: {type: string}}
      required: [job, max_parallelism, mode, tasks, chains, exchanges, regions]
    JobHistory:
      description: "JobHistory is how a job has done, as the server that leads has seen it."
      type: object
      properties:
        job:
          type: string
        every:
          description: "Every is the usual time between two points, in microseconds."
          type: integer
        points:
          description: "Points are those of the last hour, oldest first."
          type: array
          items: {$ref: "#/components/schemas/JobPoint"}
      required: [job, every, points]
    JobInfo:
      description: "JobInfo is a job as servers know it."
      type: object
      properties:
        spec:
          $ref: "#/components/schemas/JobSpec"
        status:
          type: string
          enum: [pending, starting, running, stopping, finished, stopped, cancelled, failed]
        wish:
          description: "Wish is what is wanted of the job: run, stop, save or cancel."
          type: string
          enum: [run, stop, save, cancel]
        reason:
          description: "Reason says why it is where it is: what it waits for, what failed."
          type: string
        attempt:
          description: "Attempt counts the runs of the job's tasks."
          type: integer
        epoch:
          description: "Epoch is that of the newest checkpoint, 0 without one."
          type: integer
        slots:
          description: "Slots is how many the job wants in all."
          type: integer
        restarts:
          description: "Restarts counts how often the job was started again after a failure."
          type: integer
        autoscale:
          description: "Autoscale is what the leader last decided about its parallelism, in the answer about one job only, if the leader chooses."
          $ref: "#/components/schemas/AutoscaleInfo"
        result:
          description: "Result is what a job that has ended has left: text of its program's, in the answer about one job only."
          type: string
        versions:
          description: "Versions are the newest ones of its program and arguments, oldest first, in the answer about one job only."
          type: array
          items: {$ref: "#/components/schemas/JobVersion"}
        allocs:
          description: "Allocs are its executors, in the answer about one job only."
          type: array
          items: {$ref: "#/components/schemas/AllocInfo"}
        newest:
          description: "Newest is what the job did when the leader looked last; nothing where it has not."
          $ref: "#/components/schemas/JobPoint"
        findings:
          description: "Findings are what is wrong with it though it runs, as the leader sees it."
          type: array
          items: {$ref: "#/components/schemas/Finding"}
        started:
          description: "Started is when the first executor of this version was placed, in microseconds since 1970. The duration of an ended job is Changed minus Started."
          type: integer
        summary:
          description: "Summary is the graph and the record counts of an ended job, in the response about one job only."
          $ref: "#/components/schemas/JobSummary"
        changed:
          description: "Changed is when its status changed, in microseconds since 1970."
          type: integer
        index:
          description: "Index is that of the job's last change: ask with wait=index for a newer one."
          type: integer
      required: [spec, status, wish, attempt, epoch, slots, restarts, changed, index]
    JobList:
      description: "JobList is a page of jobs, in the order of their names."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/JobInfo"}
        next:
          description: "Next is the cursor of the next page, empty behind the last one."
          type: string
        index:
          description: "Index is that of the last change of any job: ask with wait=index for a newer one."
          type: integer
      required: [items, index]
    JobPoint:
      description: "JobPoint is what a job did in the time before."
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
          description: "RateIn is how many records a second its sources gave, RateOut how many went into its sinks."
          type: number
        rate_out:
          type: number
        lag:
          description: "Lag is how far the time of its slowest sink is behind the clock, in microseconds; nothing without event time, and at the end of all input."
          type: integer
        busiest:
          description: "Busiest is the share of its time that the busiest subtask worked, Backpressured the greatest share that tasks waited for others."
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
      required: [time, attempt, epoch, rate_in, rate_out, busiest, backpressured, state_bytes]
    JobReport:
      description: "JobReport is what a coordinator knows of its job."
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
          description: "Reason says why it is where it is: what it waits for, what failed."
          type: string
        slots:
          description: "Slots is how many it wants in all."
          type: integer
        restarts:
          description: "Restarts is how often this coordinator has begun another attempt after a failure."
          type: integer
        notes:
          description: "Notes are the newest things that have happened to its tasks, a line each; Noted counts all there were. They become events of the job."
          type: string
        noted:
          type: integer
        result:
          description: "Result is what a job that has ended leaves for those who ask for it: text of its program's, of at most MaxResult bytes."
          type: string
      required: [status, attempt, epoch, slots]
    JobSpec:
      description: "JobSpec is a job as it was submitted. It does not change; a new one with the same name is a new version."
      type: object
      properties:
        name:
          description: "Name is the job's id: of letters, digits, dash, dot and underscore."
          type: string
        version:
          description: "set by the leader: 1, 2, ..."
          type: integer
        artifact:
          description: "Artifact is the content hash of the program, \"sha256:\" and 64 hex digits; empty for programs that are part of weir."
          type: string
        args:
          type: array
          items: {type: string}
        env:
          description: "Env holds no secrets: see Secrets."
          type: object
          additionalProperties: {type: string}
        secrets:
          description: "Secrets maps a variable of the program's environment to the name under which agents hold its value."
          type: object
          additionalProperties: {type: string}
        parallelism:
          description: "Parallelism is that of operators that set none, at least 1: a submission that leaves it out is refused, since a cluster has no number that would be right for all jobs."
          type: integer
        slots_per_executor:
          description: "SlotsPerExecutor is how many tasks of each chain one executor takes at most; 0 is as many as the agent has slots."
          type: integer
        state:
          description: "State is the directory or URL of checkpoints. A job without begins anew after a failure, has no checkpoints to list, and a savepoint of it needs a place of its own."
          type: string
        from:
          description: "From is the savepoint that the job starts from if it has no checkpoint of its own."
          type: string
        memory:
          type: integer
        cpus:
          type: integer
        zone:
          description: "only there"
          type: string
        spread:
          description: "spread (default), pack, zone"
          type: string
        autoscale:
          description: "Autoscale lets the leader choose Parallelism from then on; nil: it stays."
          $ref: "#/components/schemas/Autoscale"
        fresh:
          description: "Fresh, of a job that is submitted, has it begin anew, whatever versions before have kept."
          type: boolean
        unchecked:
          description: "Unchecked, of a job that is submitted, has its program not started beside what runs first."
          type: boolean
        submitted:
          description: "microseconds since 1970"
          type: integer
        by:
          type: string
      required: [name, parallelism]
    JobStats:
      description: "JobStats is what a job does just now."
      type: object
      properties:
        job:
          type: string
        time:
          description: "Time is when it was measured, in microseconds since 1970."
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
      description: "JobVersion is a job as it was handed in at some time."
      type: object
      properties:
        spec:
          $ref: "#/components/schemas/JobSpec"
        ran:
          description: "Ran says that it has begun to work: one that has not is no version to roll back to."
          type: boolean
      required: [spec, ran]
    LeaderInfo:
      description: "LeaderInfo says who leads."
      type: object
      properties:
        id:
          type: string
        http:
          description: "HTTP is the URL of its HTTP API."
          type: string
        self:
          description: "Self says that the server that answers is it."
          type: boolean
      required: [id, http, self]
    LogLine:
      description: "LogLine is a line that an executor wrote."
      type: object
      properties:
        alloc:
          description: "Alloc is empty where a server tells of a log that it can't read."
          type: string
        stream:
          description: "Stream is stdout or stderr."
          type: string
        time:
          description: "Time is when the agent read it, in microseconds since 1970; 0 where it is not known."
          type: integer
        text:
          type: string
      required: [alloc, stream, text]
    Login:
      description: "Login is what a browser is let in by."
      type: object
      properties:
        token:
          type: string
      required: [token]
    Member:
      description: "Member is an agent as gossip sees it."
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
      description: "MemberList is a page of members, in the order of their names."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/Member"}
        next:
          type: string
      required: [items]
    Node:
      description: "Node is an agent as the cluster knows it."
      type: object
      properties:
        id:
          type: string
        name:
          type: string
        zone:
          type: string
        server:
          description: "takes part in raft"
          type: boolean
        slots:
          description: "for tasks: 0 runs none"
          type: integer
        rpc:
          description: "host:port of servers and agents"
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
      description: "NodeInfo is an agent as the leader sees it."
      type: object
      properties:
        node:
          $ref: "#/components/schemas/Node"
        status:
          type: string
          enum: [ready, draining, drained, lost, left]
        leader:
          type: boolean
        slots_used:
          description: "SlotsUsed is how many are given to executors."
          type: integer
        allocs:
          description: "Allocs counts its executors."
          type: integer
        seen:
          description: "Seen is when it was heard of last, in microseconds since 1970."
          type: integer
        index:
          type: integer
      required: [node, status, leader, slots_used, allocs, seen, index]
    NodeList:
      description: "NodeList is a page of nodes, in the order of their ids."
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
      description: "OperatorStats is what one operator does, over all its subtasks."
      type: object
      properties:
        id:
          type: string
        name:
          type: string
        parallelism:
          type: integer
        records_in:
          description: "RecordsIn and RecordsOut count since the attempt began."
          type: integer
        records_out:
          type: integer
        rate_in:
          description: "RateIn and RateOut are records a second since the figures were asked for last, the first time since the attempt began."
          type: number
        rate_out:
          type: number
        busy:
          description: "Busy, Idle and Backpressured are shares of the same time, from 0 to 1: of work, of waiting for something to do, and of waiting for consumers to take what was made. Operators of one chain have the same, those of their tasks."
          type: number
        idle:
          type: number
        backpressured:
          type: number
        busiest:
          description: "Busiest is what Busy is of the subtask where it is most."
          type: number
        self_busy:
          description: "SelfBusy is the share of time spent in this operator without the rest of its chain, over at least the last 5 seconds. Programs built with older releases do not report it."
          type: number
        in_call:
          description: "InCall is the longest time that a subtask has spent in its current call of this operator, in microseconds, if that is a second or more."
          type: integer
        watermark:
          description: "Watermark is the least of all subtasks, in microseconds since 1970; nothing while that of a subtask is not known, and 9223372036854775807 at the end of all input."
          type: integer
        state_bytes:
          description: "StateBytes is what the operator's keyed state took at the last barrier, of memory and local disk; what is in both counts twice."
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
        kind:
          description: "Kind is what kind of operator it is, and Chain the id of the chain whose tasks run it."
          type: string
        chain:
          type: string
        bottleneck:
          description: "Bottleneck reports that the operator limits the job's throughput: its chain is saturated or causes backpressure, and this operator uses most of the chain's time."
          type: boolean
        held_by:
          description: "HeldBy is the id of the source whose watermark is the least of those that this operator's comes from; where a job has one source, it is not said."
          type: string
      required: [id, name, parallelism, records_in, records_out, rate_in, rate_out, busy, idle, backpressured, busiest, state_bytes]
    RescaleRequest:
      description: "RescaleRequest asks for another parallelism."
      type: object
      properties:
        parallelism:
          type: integer
        dry_run:
          description: "DryRun only says what would happen."
          type: boolean
      required: [parallelism]
    RollbackRequest:
      description: "RollbackRequest asks for an earlier version of a job."
      type: object
      properties:
        version:
          description: "Version is which; 0 is the newest that ran before and differs from the one that there is."
          type: integer
        dry_run:
          description: "DryRun only says what would happen."
          type: boolean
    RunRequest:
      description: "RunRequest starts a run of a schedule immediately."
      type: object
      properties:
        time:
          description: "Time is the scheduled time that the job is given, in microseconds since 1970. Set it to backfill a past run. The default is the current time."
          type: integer
    SQLColumn:
      description: "SQLColumn is one of a table or of a result."
      type: object
      properties:
        name:
          type: string
        type:
          type: string
      required: [name, type]
    SQLMistake:
      description: "SQLMistake is what is wrong with a text, or has gone wrong with its query."
      type: object
      properties:
        message:
          type: string
        line:
          description: "Line and Column count from 1, the second one in characters. They are 0 where no place is to blame."
          type: integer
        column:
          type: integer
      required: [message]
    SQLRequest:
      description: "SQLRequest is a text of SQL for a server to run: statements that define tables and views, and at most one more behind them. Nothing is written: of an INSERT the rows are shown."
      type: object
      properties:
        text:
          type: string
        job:
          description: "Job asks for the job that the last statement makes, in place of its rows."
          type: boolean
        into:
          description: "Into is the table that this job writes to, where the last statement is a query."
          type: string
      required: [text]
    SQLTable:
      description: "SQLTable is a table, a view or some files."
      type: object
      properties:
        name:
          description: "Name is as a query writes it."
          type: string
        columns:
          description: "Columns are empty where they cannot be found."
          type: array
          items: {$ref: "#/components/schemas/SQLColumn"}
        writable:
          description: "Writable says that it has a connector, and columns to write."
          type: boolean
      required: [name, columns]
    SQLView:
      description: "SQLView is what there is of a text's result so far. Each one replaces the one before."
      type: object
      properties:
        tables:
          description: "Tables are those that the text defines, and the files that it names."
          type: array
          items: {$ref: "#/components/schemas/SQLTable"}
        columns:
          type: array
          items: {$ref: "#/components/schemas/SQLColumn"}
        rows:
          description: "Rows are at most 1,000, as weir sql prints them: the first ones, or of a stream that only grows the newest."
          type: array
          items: {type: array, items: {type: string}}
        nulls:
          description: "Nulls has the row and column index of each cell that is NULL. Rows has \"NULL\" there, as it has for that string."
          type: array
          items: {type: array, items: {type: integer}}
        count:
          description: "Count is how many rows the result has."
          type: integer
        live:
          description: "Live says that the input has no end."
          type: boolean
        inserts:
          description: "Inserts says that the last statement is an INSERT."
          type: boolean
        notes:
          description: "Notes are what people should know beside the rows."
          type: array
          items: {type: string}
        job:
          description: "Job is the one that was asked for, to be submitted once it has a place for its state."
          $ref: "#/components/schemas/JobSpec"
        mistake:
          description: "Mistake says why there is no result, or no more of it."
          $ref: "#/components/schemas/SQLMistake"
        done:
          description: "Done says that this view is the last one."
          type: boolean
      required: [tables, columns, rows, count]
    Sample:
      description: "Sample is some of the records that passed an edge of a job's graph while somebody looked."
      type: object
      properties:
        job:
          type: string
        edge:
          description: "Edge is its id, From and To the operators that it joins."
          type: string
        from:
          type: string
        to:
          type: string
        type:
          description: "Type is that of the records in Go; nothing where no task has sent any."
          type: string
        passed:
          description: "Passed is how many records passed in that time, as far as tasks still looked."
          type: integer
        records:
          type: array
          items: {$ref: "#/components/schemas/SampleRecord"}
      required: [job, edge, from, to, passed, records]
    SampleRecord:
      description: "SampleRecord is one record."
      type: object
      properties:
        task:
          description: "Task is the subtask that sent it."
          type: integer
        time:
          description: "Time is its event time in microseconds since 1970; nothing without one."
          type: integer
        value:
          description: "Value is the record, unless it is too long: then Start is how its JSON begins."
        start:
          type: string
        bytes:
          description: "Bytes is the length of its JSON, or of what it takes in memory where that is too much to be read."
          type: integer
      required: [task, bytes]
    SaveRequest:
      description: "SaveRequest asks for a savepoint."
      type: object
      properties:
        location:
          description: "Location is the URL, or the directory on the agents, that the savepoint goes to; empty for one beside the job's checkpoints."
          type: string
        stop:
          description: "Stop ends the job with it."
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
    StateAnswer:
      description: "StateAnswer is entries of states, and what they are of."
      type: object
      properties:
        job:
          type: string
        attempt:
          type: integer
        epoch:
          description: "Epoch is the one that all entries are of; 0: they are as the tasks had them when they were asked."
          type: integer
        time:
          description: "Time is when the first task was asked, in microseconds since 1970."
          type: integer
        states:
          description: "States are in the order in which they were asked for."
          type: array
          items: {$ref: "#/components/schemas/StateEntries"}
        next:
          description: "Next is the cursor of the next page of a scan; empty: there is none."
          type: string
      required: [job, attempt, time, states]
    StateEntries:
      description: "StateEntries is what one state has of the keys that were asked for. A key without an entry has none here."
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
      description: "StateEntry is one value of a key. Fields of structs have their names; bytes are in base64, times in RFC 3339."
      type: object
      properties:
        key: {}
        map_key: {}
        namespace: {}
        value: {}
        expires:
          description: "Expires is when the value is there no more, in RFC 3339."
          type: string
      required: [key, value]
    StateGet:
      description: "StateGet is keys of one state."
      type: object
      properties:
        state:
          type: string
        keys:
          description: "Keys are as in the answer: text is a string, a struct an object of its fields."
          type: array
          items: {}
        map_keys:
          description: "MapKeys and Namespaces choose one value for each of Keys, where a key has several."
          type: array
          items: {}
        namespaces:
          type: array
          items: {}
      required: [state, keys]
    StateInfo:
      description: "StateInfo is a keyed state of a job that runs, with what is needed to ask for it."
      type: object
      properties:
        state:
          description: "State names it in requests: the operator's id and the state's name, with a slash between. The operator's name will do too, and either part alone where no other state has it."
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
          description: "Key and Value are types, written close to Go: \"{shop int64, day string}\"."
          type: string
        value:
          type: string
        map_key:
          description: "MapKey is the type of the keys within a map, Namespace that of what a key has several values by, such as windows."
          type: string
        namespace:
          type: string
        life:
          description: "Life is for how long values are kept, in microseconds; 0: for good."
          type: integer
      required: [state, operator, operator_name, name, kind, key, value]
    StateList:
      description: "StateList is the states of a job."
      type: object
      properties:
        items:
          type: array
          items: {$ref: "#/components/schemas/StateInfo"}
      required: [items]
    StateQuery:
      description: "StateQuery asks for keys of one state or several. They are of one epoch, where an epoch is asked for."
      type: object
      properties:
        at:
          description: "At is AtNow or AtEpoch; AtNow if it is empty."
          type: string
        get:
          type: array
          items: {$ref: "#/components/schemas/StateGet"}
      required: [get]
    Submitted:
      description: "Submitted is the answer to a job that was handed in."
      type: object
      properties:
        job:
          type: string
        version:
          type: integer
        dry_run:
          description: "DryRun says that nothing was changed."
          type: boolean
        notes:
          description: "Notes say for people what happens, or would: what is replaced, what it waits for."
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
