package slurm

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"consort/agent/batch"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// partition is a partition with more than the Tracker needs.
type partition struct {
	batch.Partition
	nodes          []nodeGroup
	isDefault      bool // for jobs that ask for no partition
	hasDefaultWall bool // jobs that ask for no wall time get less than LongestWall
	isForbidden    bool // the agent's account can never use it
	hasMemory      bool // Slurm knows how much memory the nodes have
	memoryPerCore  int  // the most MiB that a job gets for each of its cores; 0: no limit
	threads        int  // how many CPUs Slurm gives only together, on every node
}

// nodeGroup is a record of sinfo: nodes with the same size and state.
type nodeGroup struct {
	isOperating bool
	count       int
	cpus        int    // of each node; Slurm can count hardware threads as CPUs
	memory      int    // of each node, in MiB
	gres        string // generic resources of each node
}

// partitionFormat: name, name with a star if it is the default, availability, longest and default wall time, state of
// nodes, number of such nodes, and cores, MB and generic resources of each.
const partitionFormat = recordMark + "%R" + fieldMark + "%P" + fieldMark + "%a" + fieldMark + "%l" + fieldMark +
	"%L" + fieldMark + "%T" + fieldMark + "%D" + fieldMark + "%c" + fieldMark + "%m" + fieldMark + "%G"

// parsePartitions joins the records of each partition: sinfo prints one for each kind of node.
func parsePartitions(out string) ([]partition, error) {
	var list []partition
	for _, f := range records(out, 10) {
		nodes, ok := parseNodeGroup(f[5:])
		if !ok {
			return nil, unreadable("sinfo", strings.Join(f, " "))
		}
		i := slices.IndexFunc(list, func(p partition) bool { return p.Name == f[0] })
		if i < 0 {
			i = len(list)
			list = append(list, newPartition(f))
		}
		list[i].nodes = append(list[i].nodes, nodes)
	}

	switch {
	case len(list) > 0:
		return list, nil
	case isBlank(out):
		return nil, fmt.Errorf("%w: sinfo lists no partition", batch.ErrUnavailable)
	}
	return nil, unreadable("sinfo", out)
}

func newPartition(f []string) partition {
	p := partition{isDefault: strings.HasSuffix(f[1], "*")}
	p.Name = f[0]
	p.LongestWall, _ = parseDuration(f[3]) // zero for "infinite"
	p.hasDefaultWall = f[4] != "n/a" && f[4] != f[3]
	if f[2] != "up" {
		p.Unavailable = fmt.Sprintf("the state of the partition %s is %q", p.Name, f[2])
	}
	return p
}

// operating are the states of nodes that run jobs now or soon. Marks after the state show details, such as "~" for a
// node that is switched off until it is needed, and "+" for one on which a job is ending. With "*", the node does not
// answer.
var operating = lazyregexp.New(`^(idle|mixed|allocated|completing|planned|reserved|blocked)[~#%^@$!+-]*$`)

// parseNodeGroup reads state, number, and cores, MB and generic resources of each node. "4+" means at least 4.
func parseNodeGroup(f []string) (g nodeGroup, ok bool) {
	g = nodeGroup{isOperating: operating.MatchString(f[0]), gres: f[4]}
	for i, field := range []*int{&g.count, &g.cpus, &g.memory} {
		n, err := strconv.ParseUint(strings.TrimSuffix(f[i+1], "+"), 10, []int{17, 16, 26}[i]) // so that sums fit
		if err != nil {
			return g, false
		}
		*field = int(n)
	}
	return g, true
}

var (
	sockets    = lazyregexp.New(`\([^)]*\)`)
	gpuPattern = lazyregexp.New(`^gpu(?::([^:]+))??(?::no_consume)?:([0-9]{1,4})$`)
)

// parseGPUs returns the number of GPUs of each type in a list such as "gpu:a100:4(S:0-1),gpu:v100:2,license:1".
func parseGPUs(list string) map[string]int {
	found := map[string]int{}
	for item := range strings.SplitSeq(sockets.ReplaceAllString(list, ""), ",") {
		if m := gpuPattern.FindStringSubmatch(item); m != nil {
			n, _ := strconv.Atoi(m[2])
			found[m[1]] += n
		}
	}
	return found
}

// countGPUs counts the GPUs of a type in a list of generic resources. An empty type counts all.
func countGPUs(list, only string) (sum int) {
	for gpuType, n := range parseGPUs(list) {
		if only == "" || only == gpuType {
			sum += n
		}
	}
	return sum
}

// complete fills in what jobs can use in each partition, and puts the default partition first.
func (l *layout) complete(s Settings) {
	for i := range l.partitions {
		p := &l.partitions[i]
		p.addRules(l.configuration, s)
		for _, g := range p.nodes {
			if g.isOperating && g.count > 0 {
				p.addNodes(g, l.configuration, s)
			}
		}
		if p.Nodes == 0 && p.Unavailable == "" {
			p.Unavailable = "no node of the partition " + p.Name + " is in operation"
		}
	}

	chosen, _, _ := strings.Cut(s.Environment["SBATCH_PARTITION"], ",")
	isFirst := func(p partition) bool { return p.Name == chosen || chosen == "" && p.isDefault }
	if i := slices.IndexFunc(l.partitions, isFirst); i > 0 {
		first := l.partitions[i]
		l.partitions = slices.Insert(slices.Delete(l.partitions, i, i+1), 0, first)
	}
}

// addRules sets what the configuration says about the partition as a whole. Its QoS can have further limits.
func (p *partition) addRules(c configuration, s Settings) {
	own := c.partitions[p.Name]
	most, least := c.qos[own["QoS"]].resources("MaxTRESPJ"), c.qos[own["QoS"]].resources("MinTRESPJ")
	p.Limits = siteapi.JobLimits{
		Nodes:       lowest(own.number("MaxNodes"), most.number("node")),
		Cores:       most.number("cpu"),
		GPUs:        most.number("gres/gpu"),
		MemoryBytes: int64(most.number("mem")) << 20,
	}
	p.WholeNodes = c.selectsWholeNodes() || own["OverSubscribe"] == "EXCLUSIVE" ||
		own["Exclusive"] == "NODE" || own["Exclusive"] == "TOPO" // from Slurm 26.05
	if n := max(own.number("MinNodes"), least.number("node")); n > 1 {
		p.Limits.MinNodes = n
	}
	if p.isForbidden = own["RootOnly"] == "YES" && os.Getuid() != 0; p.isForbidden {
		p.Unavailable = "only root can use the partition " + p.Name
	}

	// A node without RealMemory has 1 MB. Where Slurm schedules memory, such a node among others is only a small one.
	isUnknown := func(g nodeGroup) bool { return g.count > 0 && g.memory <= 1 }
	p.hasMemory = slices.ContainsFunc(p.nodes, func(g nodeGroup) bool { return g.memory > 1 }) &&
		(c.schedulesMemory() || !slices.ContainsFunc(p.nodes, isUnknown))
	if p.hasMemory && !c.selectsWholeNodes() {
		p.memoryPerCore, _ = c.memoryOfJobs(p.Name, s)
		p.Limits.CoreMemoryBytes = int64(p.memoryPerCore) << 20
	}
}

// memoryOfJobs returns the most MiB that a job can get. One that asks for no memory gets the default.
func (c configuration) memoryOfJobs(partition string, s Settings) (perCPU, perNode int) {
	if s.MemoryOption == noMemory {
		return c.memoryRule(partition, "DefMem")
	}
	return c.memoryRule(partition, "MaxMem")
}

// addNodes adds nodes that are in operation.
func (p *partition) addNodes(g nodeGroup, c configuration, s Settings) {
	own := c.partitions[p.Name]
	most := c.qos[own["QoS"]].resources("MaxTRESPN")
	cpus, memory, threads := c.usable(g)

	cores := lowest(cpus, own.number("MaxCPUsPerNode"), most.number("cpu"))
	if s.CoresOption == physicalCores {
		cores, threads = cores/threads, 1
	}
	p.threads = lowest(p.threads, threads)
	_, gpuType := splitGPUsOption(s.GPUsOption)
	kind := siteapi.NodeKind{Cores: cores, GPUs: countGPUs(g.gres, gpuType)}
	p.GPUs += g.count * kind.GPUs
	kind.GPUs = min(kind.GPUs, cmp.Or(most.number("gres/gpu"), kind.GPUs))
	if p.hasMemory {
		perCPU, perNode := c.memoryOfJobs(p.Name, s)
		kind.MemoryBytes = int64(lowest(memory, perCPU*cores, perNode, most.number("mem"))) << 20
		p.MemoryBytes += int64(g.count) * int64(memory) << 20
	}

	p.Nodes += g.count
	p.Cores += g.count * cores
	p.NodeCores, p.NodeGPUs = max(p.NodeCores, cores), max(p.NodeGPUs, kind.GPUs)
	p.NodeMemory = max(p.NodeMemory, kind.MemoryBytes)
	for range g.count {
		p.CountNode(kind.Cores, kind.GPUs, kind.MemoryBytes)
	}
}

// usable returns the CPUs and MiB that a node does not reserve for its system, and the CPUs of one physical core. If
// nodes of one size differ in that, the best one counts, so that no job waits which could run.
func (c configuration) usable(g nodeGroup) (cpus, memory, threads int) {
	for _, node := range c.nodes {
		if node.number("CPUTot") != g.cpus || node.number("RealMemory") != g.memory {
			continue
		}
		physical := max(1, node.number("Sockets")*node.number("CoresPerSocket"))
		perCore := max(1, min(node.number("ThreadsPerCore"), g.cpus/physical))
		threads = lowest(threads, perCore)
		cpus = max(cpus, cmp.Or(node.number("CPUEfctv"), g.cpus-perCore*node.number("CoreSpecCount")))
		memory = max(memory, g.memory-node.number("MemSpecLimit"))
	}
	return cmp.Or(cpus, g.cpus), cmp.Or(memory, g.memory), max(1, threads)
}

// lowest returns the lowest of some limits, of which 0 means none.
func lowest(limits ...int) (found int) {
	for _, n := range limits {
		found = siteapi.Lower(found, n)
	}
	return found
}
