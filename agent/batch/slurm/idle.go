package slurm

import (
	"context"
	"strconv"
	"strings"

	"consort/agent/batch"
	"consort/agent/batch/outlook"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// idleFormat has the fields of a nodeUse. With the width 0, sinfo cuts nothing off.
const idleFormat = "PartitionName:0|,StateLong:0|,CPUsState:0|,Memory:0|,AllocMem:0|,Gres:0|,GresUsed:0|"

// idleLine matches idleFormat. The CPUs are allocated, idle, other and total.
var idleLine = lazyregexp.New(
	`(?m)^([^|\n]+)\|([^|\n]+)\|(\d{1,5})/\d+/\d+/(\d{1,5})\|(\d{1,9})\|(\d{1,9})\|([^|\n]*)\|([^|\n]*)\|`)

// takesJobs matches the states of nodes whose free part a new job can get, also after Slurm has switched them on. The
// mark "-" is missing: such a node is planned for another job.
var takesJobs = lazyregexp.New(`^(idle|mixed|allocated|completing)[~#+]*$`)

// nodeUse is a node with what its jobs have reserved.
type nodeUse struct {
	nodeGroup
	usedCPUs   int
	usedMemory int // in MiB
	usedGres   string
}

// Idle implements batch.IdleReader.
func (s *System) Idle(ctx context.Context) (batch.Idle, error) {
	l, err := s.layout(ctx)
	if err != nil {
		return nil, err
	}
	out, err := s.query(ctx, "sinfo", "--noheader", "--Node", "--Format="+idleFormat)
	if err != nil {
		return nil, err
	}
	return l.parseIdle(out, s.settings)
}

func (l *layout) parseIdle(out string, s Settings) (batch.Idle, error) {
	lines := idleLine.FindAllStringSubmatch(strings.ReplaceAll(out, " ", ""), -1)
	if len(lines) == 0 {
		return nil, unreadable("sinfo", out)
	}

	number := func(digits string) int {
		n, _ := strconv.Atoi(digits) // idleLine has checked them
		return n
	}
	nodes := map[string][]nodeUse{}
	for _, f := range lines {
		if takesJobs.MatchString(f[2]) {
			size := nodeGroup{cpus: number(f[4]), memory: number(f[5]), gres: f[7]}
			nodes[f[1]] = append(nodes[f[1]], nodeUse{size, number(f[3]), number(f[6]), f[8]})
		}
	}

	idle := batch.Idle{}
	for _, p := range l.partitions {
		idle[p.Name] = p.freeParts(nodes[p.Name], l.configuration, s)
	}
	return idle, nil
}

// freeParts returns what the jobs of the partition can still get on each node.
func (p *partition) freeParts(nodes []nodeUse, c configuration, s Settings) (parts []siteapi.NodeKind) {
	type usable struct{ cpus, memory, threads int }
	sizes := map[nodeGroup]usable{} // finding one takes a search through all nodes
	_, gpuType := splitGPUsOption(s.GPUsOption)

	for _, n := range nodes {
		if p.WholeNodes && n.usedCPUs > 0 {
			continue
		}
		size, isKnown := sizes[n.nodeGroup]
		if !isKnown {
			size.cpus, size.memory, size.threads = c.usable(n.nodeGroup)
			sizes[n.nodeGroup] = size
		}

		has := siteapi.NodeKind{Cores: size.cpus, GPUs: countGPUs(n.gres, gpuType)}
		if p.hasMemory && (c.schedulesMemory() || c.global == nil) {
			has.MemoryBytes = int64(size.memory) << 20
		}
		free := outlook.Rest(has, siteapi.NodeKind{
			Cores: n.usedCPUs, GPUs: countGPUs(n.usedGres, gpuType), MemoryBytes: int64(n.usedMemory) << 20,
		})

		if s.CoresOption == physicalCores {
			free.Cores /= size.threads
		}
		free.Cores = min(free.Cores, p.NodeCores)
		parts = append(parts, free)
	}
	return parts
}
