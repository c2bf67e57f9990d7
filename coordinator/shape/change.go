package shape

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// Change is a change of one thing that a user asked for, so that a site no longer refuses the job for a reason.
type Change struct {
	Field Field
	Value int64 // cores, GPUs, bytes, seconds and so on; 0 for sites
}

// Field is what a Change changes.
type Field int

// The fields of a Change.
const (
	Cores    Field = iota // of each task
	Tasks                 // on all nodes together
	GPUs                  // of each task
	Nodes                 //
	Memory                // in bytes, on each node
	Scratch               // in bytes
	RunLimit              // in seconds
	Wanted                // the job is for all sites
	Avoided               // the job avoids no site

	Fields = Avoided + 1 // how many there are
)

// ChangeFor returns the smallest change after which a reason does not hold any more, for a job that asked for some
// resources. It is false if there is none that the user can make.
func ChangeFor(r *Reason, asked siteapi.Resources, limits *definition.Limits) (Change, bool) {
	nodes, parts := int64(max(1, asked.Nodes)), int64(1) // the limit is for one of so many parts of the job
	if r.onNode {
		parts = nodes
	}
	tasks := (int64(asked.TotalTasks()) + parts - 1) / parts
	c := Change{}
	switch r.Rule {
	case RuleCores:
		if c = (Change{Cores, r.limit / tasks}); c.Value < c.least(limits) {
			c = Change{Tasks, r.limit / int64(max(1, asked.Cores)) * parts}
		}
	case RuleGPUs:
		c = Change{GPUs, r.limit / tasks}
	case RuleNodes:
		c = Change{Nodes, r.limit}
	case RuleMemory:
		c = Change{Memory, r.limit * parts / nodes}
	case RuleScratch:
		c = Change{Scratch, r.limit}
	case RuleWallTime, RuleDowntime:
		c = Change{RunLimit, r.limit}
	case RuleNotWanted:
		c = Change{Field: Wanted}
	case RuleAvoided:
		c = Change{Field: Avoided}
	default:
		return c, false
	}
	return c, c.Value >= c.least(limits) && !r.isMinimum()
}

// least returns the smallest value that the users of a definition can choose.
func (c Change) least(l *definition.Limits) int64 {
	switch c.Field {
	case Cores:
		return int64(max(1, l.Cores.Min))
	case Tasks:
		return int64(max(1, l.Tasks.Min))
	case GPUs:
		return int64(l.GPUs.Min)
	case Nodes:
		return int64(max(1, l.Nodes.Min))
	case Memory:
		return int64(max(1, l.Memory.Min))
	case Scratch:
		return int64(l.Scratch.Min)
	case RunLimit:
		return 1
	}
	return 0
}

// Needs returns what a job needs after the change. It does not change the records of the job.
func (c Change) Needs(j *state.Job, spec *state.Spec) *Needs {
	job, changed := &state.Job{
		Owner: j.Owner, Definition: j.Definition, DefinitionVersion: j.DefinitionVersion, Digest: j.Digest,
		RunLimitSeconds: j.RunLimitSeconds, FailedSites: j.FailedSites,
	}, &state.Spec{Inputs: spec.Inputs, SiteChoice: spec.SiteChoice, Resources: new(command.Resources)}
	proto.Merge(changed.Resources, spec.ResourcesWith(j.RaisedMemory))

	r := changed.Resources
	switch c.Field {
	case Cores:
		r.Cores = int32(c.Value)
	case Tasks:
		r.Tasks = int32(c.Value)
	case GPUs:
		r.Gpus = int32(c.Value)
	case Nodes:
		r.Nodes = int32(c.Value)
	case Memory:
		r.MemoryBytes = c.Value
	case Scratch:
		r.ScratchBytes = c.Value
	case RunLimit:
		job.RunLimitSeconds = c.Value
	case Wanted:
		changed.SiteChoice = &command.SiteChoice{Avoided: spec.SiteChoice.GetAvoided()}
	case Avoided:
		changed.SiteChoice = &command.SiteChoice{Wanted: spec.SiteChoice.GetWanted()}
	}
	return From(job, changed)
}

// Text returns the change as the beginning of a sentence, such as "With at most 16 GiB of memory".
func (c Change) Text(asked siteapi.Resources) string {
	perTask, perNode := "", ""
	if asked.TotalTasks() > 1 {
		perTask = " per task"
	}
	if asked.Nodes > 1 {
		perNode = " per node"
	}

	switch c.Field {
	case Cores:
		return "With at most " + plural(c.Value, "core") + perTask
	case Tasks:
		return "With at most " + plural(c.Value, "task")
	case GPUs:
		if c.Value == 0 {
			return "Without GPUs"
		}
		return "With at most " + plural(c.Value, "GPU") + perTask
	case Nodes:
		return "With at most " + plural(c.Value, "node")
	case Memory:
		return "With at most " + config.Size(c.Value).Text() + " of memory" + perNode
	case Scratch:
		return "With at most " + config.Size(c.Value).Text() + " of disk space"
	case RunLimit:
		return "With a time limit of at most " + seconds(c.Value)
	case Wanted:
		return "If the job were not restricted to certain sites"
	}
	return "If the job did not avoid any site"
}

func plural(n int64, unit string) string {
	if n == 1 {
		return "1 " + unit
	}
	return fmt.Sprintf("%d %ss", n, unit)
}
