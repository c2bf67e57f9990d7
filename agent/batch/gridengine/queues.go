package gridengine

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/siteapi"
)

// instance is a queue on one node.
type instance struct {
	Name      string      `xml:"name"`  // queue@node
	Type      string      `xml:"qtype"` // with B, it is for batch jobs
	State     string      `xml:"state"`
	Slots     int         `xml:"slots_total"`
	Used      int         `xml:"slots_used"`
	Reserved  int         `xml:"slots_resv"`
	Jobs      []listedJob `xml:"job_list"`
	Resources []struct {
		Name  string `xml:"name,attr"`
		Type  string `xml:"type,attr"` // with f at its end, the value is a fixed limit
		Value string `xml:",chardata"`
	} `xml:"resource"`
}

// isUp reports whether an instance takes jobs. One that is only overloaded or subordinated does.
func (in instance) isUp() bool {
	return in.Slots > 0 && !strings.ContainsAny(in.State, "dDsCEuco")
}

func (in instance) resource(name string) string {
	for _, r := range in.Resources {
		if r.Name == name {
			return r.Value
		}
	}
	return ""
}

// parseWall reads [days:]hours:minutes:seconds. It returns 0 for "infinity".
func parseWall(text string) (wall time.Duration) {
	parts := strings.Split(text, ":")
	slices.Reverse(parts)
	for i, unit := range []time.Duration{time.Second, time.Minute, time.Hour, 24 * time.Hour}[:min(4, len(parts))] {
		wall += time.Duration(parseAmount(parts[i])) * unit
	}
	return wall
}

// Capacity returns the queues that the agent's account may use. There is no default queue: Grid Engine selects one for
// each job. So the first partition, "*", is all queues together.
func (s *System) Capacity(ctx context.Context) (batch.Capacity, error) {
	out, err := s.listQueues(ctx)
	if err != nil {
		return batch.Capacity{}, err
	}
	parallel, err := s.parallelInstances(ctx)
	if err != nil {
		return batch.Capacity{}, err
	}
	return parseCapacity(out, parallel)
}

func parseCapacity(out string, parallel []string) (batch.Capacity, error) {
	l, err := parseListing(out)
	if err != nil {
		return batch.Capacity{}, err
	}
	instances := slices.DeleteFunc(l.Instances, func(in instance) bool { return !strings.Contains(in.Type, "B") })
	queues := map[string][]instance{}
	for _, in := range instances {
		name, _, _ := strings.Cut(in.Name, "@")
		queues[name] = append(queues[name], in)
	}

	c := batch.Capacity{Partitions: []batch.Partition{partition("*", instances, parallel)}}
	for _, name := range slices.Sorted(maps.Keys(queues)) {
		c.Partitions = append(c.Partitions, partition(name, queues[name], parallel))
	}
	return c, nil
}

// partition adds up instances. A node that is in several queues counts once.
func partition(name string, instances []instance, parallel []string) batch.Partition {
	p := batch.Partition{Name: name, NodeCores: 1}
	slots, nodes := map[string]int{}, map[string]siteapi.NodeKind{}
	var walls []time.Duration
	for _, in := range instances {
		// What one job can get does not change while a node is down.
		memory := int64(parseAmount(in.resource("mem_total")))
		p.NodeMemory = max(p.NodeMemory, memory)
		cores := 1
		if slices.Contains(parallel, in.Name) {
			cores = in.Slots
		}
		p.NodeCores = max(p.NodeCores, cores)
		walls = append(walls, in.longestWall())
		if !in.isUp() {
			continue
		}

		_, node, _ := strings.Cut(in.Name, "@")
		if slots[node] == 0 {
			p.Nodes, p.MemoryBytes = p.Nodes+1, p.MemoryBytes+memory
		}
		p.Cores += max(0, in.Slots-slots[node])
		slots[node] = max(slots[node], in.Slots)
		nodes[node] = siteapi.NodeKind{Cores: max(nodes[node].Cores, cores), MemoryBytes: memory}
	}

	for _, n := range nodes {
		p.CountNode(n.Cores, 0, n.MemoryBytes)
	}
	if len(walls) > 0 && !slices.Contains(walls, 0) {
		p.LongestWall = slices.Max(walls)
	}
	if p.Nodes == 0 {
		p.Unavailable = fmt.Sprintf("the queue %s is disabled or down on all nodes", name)
	}
	return p
}

// parallelInstances returns the queue instances in which a job can have several cores. There are none if the parallel
// environment does not exist, or may spread a job over several nodes.
func (s *System) parallelInstances(ctx context.Context) ([]string, error) {
	settings, err := s.lookUp(ctx, "qconf", "-sp", s.parallel)
	if parseFields(settings)["allocation_rule"] != "$pe_slots" {
		return nil, err
	}
	out, err := s.lookUp(ctx, "qselect", "-pe", s.parallel)
	return strings.Fields(out), err
}

// lookUp runs a command that fails if it finds nothing. The output is empty then.
func (s *System) lookUp(ctx context.Context, name string, args ...string) (string, error) {
	a := s.runner.Run(ctx, program.Command{Name: name, Args: args})
	switch {
	case a.Err == nil:
		return a.Out, nil
	case !a.IsComplete || noAnswer.MatchString(a.Message):
		return "", fmt.Errorf("%w: %w", batch.ErrUnavailable, a.Err)
	}
	return "", nil
}

func (s *System) checkParallel(ctx context.Context) batch.Finding {
	f := batch.Finding{Subject: "parallel environment " + s.parallel}
	instances, err := s.parallelInstances(ctx)
	switch {
	case err != nil:
		f.Problem, f.Fix = err.Error(), "run qconf -spl as the agent's user"
	case len(instances) == 0:
		f.Problem = "no queue offers it with the allocation rule $pe_slots, so the site gets only single-core jobs"
		f.Fix = "find a suitable parallel environment with qconf -spl, and set batch.parallel_environment in " +
			"agent.toml"
	default:
		f.Detail = "can give a job several cores on one node"
	}
	return f
}

// memoryResource is a resource by which a job requests memory.
type memoryResource struct {
	name      string
	isPerSlot bool // Grid Engine multiplies the request by the number of slots
}

// nodeMemory reserves nothing, but selects a node that is large enough.
var nodeMemory = memoryResource{name: "mem_total"}

// memoryNames are the resources that sites use to reserve memory.
var memoryNames = []string{"h_vmem", "h_data", "h_rss", "mem_free", "m_mem_free", "virtual_free"}

// parseMemory returns those of memoryNames that are consumable in the output of qconf -sc, or else nodeMemory. A job
// must request all of them, because it would get the site's default otherwise.
func parseMemory(out string) (list []memoryResource) {
	for line := range strings.Lines(out) {
		f := strings.Fields(line) // name, shortcut, type, relation, requestable, consumable
		if len(f) > 5 && slices.Contains(memoryNames, f[0]) && f[4] != "NO" && f[5] != "NO" {
			list = append(list, memoryResource{f[0], f[5] == "YES"})
		}
	}
	if len(list) == 0 {
		return []memoryResource{nodeMemory}
	}
	return list
}

func (s *System) checkMemory(ctx context.Context) batch.Finding {
	f := batch.Finding{Subject: "memory of jobs"}
	out, err := s.runner.Query(ctx, "qconf", "-sc")
	switch first := parseMemory(out)[0]; {
	case err != nil:
		f.Problem, f.Fix = err.Error(), "run qconf -sc as the agent's user"
	case first == nodeMemory:
		f.Detail = "is not reserved, because none of these is consumable: " + strings.Join(memoryNames, ", ")
	default:
		f.Detail = "is reserved by " + first.name
	}
	return f
}
