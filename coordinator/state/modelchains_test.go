package state

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"consort/coordinator/command"
)

// applyChains is the part of the model for jobs that wait for other jobs.
func (m *model) applyChains(body proto.Message) command.Result_Code {
	switch c := body.(type) {
	case *command.ResolveJob:
		return m.withJob(c.Id, func(j *modelJob) command.Result_Code { return m.resolve(j, c) })
	case *command.GatherRows: // only with clear, because the model has no sweeps
		return m.withJob(c.Id, func(j *modelJob) command.Result_Code {
			if !j.waits() {
				return illegalPhase
			}
			return ok
		})
	}
	return notFound
}

func (m *model) resolve(j *modelJob, c *command.ResolveJob) command.Result_Code {
	switch {
	case !j.waits():
		return illegalPhase
	case c.ReadVersion != j.version:
		return command.Result_CHANGED
	case c.Failure != "":
		j.phase = "ERROR"
		return ok
	}
	for _, in := range c.Inputs {
		if in.Source == command.Input_JOB && !slices.Contains(j.inputs, in) && !m.jobs[in.FromJob].usable() {
			return notFound
		}
	}
	j.inputs = c.Inputs
	return ok
}

func (j *modelJob) waits() bool {
	return j.phase == "QUEUED" && slices.ContainsFunc(j.inputs, (*command.Input).IsAwaited)
}

// isAwaited reports whether another job waits for results that a job has.
func (m *model) isAwaited(source *modelJob) bool {
	for _, j := range m.jobs {
		awaits := func(in *command.Input) bool { return m.jobs[in.Awaits()] == source }
		if source.phase == "COMPLETED" && j.waits() && slices.ContainsFunc(j.inputs, awaits) {
			return true
		}
	}
	return false
}

func awaitedInput(from int) *command.Input {
	return &command.Input{Name: "late", Source: command.Input_AWAITED, FromJob: jobID(from), FromResult: "answer"}
}

// drawResolve draws whether a job fails, waits for another job, or gets its result.
func drawResolve(t *rapid.T, m *model, id string) proto.Message {
	c, from := &command.ResolveJob{Id: id}, rapid.IntRange(1, modelJobs).Draw(t, "source")
	late := awaitedInput(from)
	switch rapid.SampledFrom([]string{"start", "start", "start", "wait", "fail", "clear"}).Draw(t, "outcome") {
	case "start":
		late.Source, late.Sha256, late.Size = command.Input_JOB, manifest(from)[0].Sha256, 1
		if outputs(from)[0].Collection {
			late.FromResult += "/" + manifest(from)[0].Path
		}
	case "fail":
		c.Failure, c.FailedBy = "its source failed", jobID(from)
	case "clear":
		return &command.GatherRows{Id: id, Clear: true}
	}
	if j := m.jobs[id]; j != nil {
		c.Inputs = append(slices.DeleteFunc(slices.Clone(j.inputs), (*command.Input).IsAwaited), late)
		c.ReadVersion = j.version - rapid.SampledFrom([]uint64{0, 0, 0, 0, 1}).Draw(t, "older")
	}
	return c
}
