package pbs

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"consort/agent/batch"
)

// Capacity returns the queues, the default one first.
func (s *System) Capacity(ctx context.Context) (batch.Capacity, error) {
	server, err := s.server(ctx)
	if err != nil {
		return batch.Capacity{}, err
	}
	queues, err := s.runner.Query(ctx, "qstat", "-f", "-Q")
	if err != nil {
		return batch.Capacity{}, err
	}
	nodes, err := s.runner.Query(ctx, "pbsnodes", "-a")
	if err != nil {
		return batch.Capacity{}, err
	}
	return capacity(server, parseAttributes(queues), parseAttributes(nodes))
}

// server returns the settings of the server. Slurm's qstat has none.
func (s *System) server(ctx context.Context) (attributes, error) {
	out, err := s.query(ctx, "qstat", "-B", "-f")
	if list := parseAttributes(out); len(list) > 0 {
		return list[0], nil
	}
	return attributes{}, err
}

func capacity(server attributes, queues, nodes []attributes) (c batch.Capacity, err error) {
	if len(queues) == 0 {
		return c, fmt.Errorf("%w: qstat lists no queue", batch.ErrUnavailable)
	}
	for _, queue := range queues {
		p := batch.Partition{Name: queue[title]}
		p.LongestWall = parseDuration(cmp.Or(queue["resources_max.walltime"], server["resources_max.walltime"]))
		for _, node := range nodesOf(queue, nodes) {
			addNode(&p, node)
		}
		p.Unavailable = problem(server, queue, p.Nodes)

		at := len(c.Partitions)
		if p.Name == server["default_queue"] {
			at = 0
		}
		c.Partitions = slices.Insert(c.Partitions, at, p)
	}
	return c, nil
}

// nodesOf returns the nodes that belong to a queue, or else those that belong to none. A routing queue can lead to all.
func nodesOf(queue attributes, nodes []attributes) []attributes {
	if queue["queue_type"] == "Route" {
		return nodes
	}
	name := queue[title]
	if !slices.ContainsFunc(nodes, func(n attributes) bool { return n["queue"] == name }) {
		name = ""
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n attributes) bool { return n["queue"] != name })
}

var outOfOrder = regexp.MustCompile(`(?i)down|offline|unknown|stale|unresolvable|maintenance`)

func addNode(p *batch.Partition, node attributes) {
	cores := parseCount(cmp.Or(node["resources_available.ncpus"], node["np"]))
	gpus, memory := parseCount(node["resources_available.ngpus"]), parseSize(node["resources_available.mem"])
	if cores == 0 || outOfOrder.MatchString(node["state"]) {
		return
	}
	p.Nodes++
	p.Cores, p.NodeCores = p.Cores+cores, max(p.NodeCores, cores)
	p.GPUs, p.NodeGPUs = p.GPUs+gpus, max(p.NodeGPUs, gpus)
	p.MemoryBytes, p.NodeMemory = p.MemoryBytes+memory, max(p.NodeMemory, memory)
}

// oldestVersion is the first one with long names of jobs. Torque has lower numbers; it would not reserve what select
// requests.
const oldestVersion = 13

// problem returns why a queue starts no jobs.
func problem(server, queue attributes, nodes int) string {
	major, _, _ := strings.Cut(strings.TrimPrefix(server["pbs_version"], "PBSPro_"), ".")
	switch version := parseCount(major); {
	case version > 0 && version < oldestVersion:
		return fmt.Sprintf("Torque and PBS before version %d are not supported", oldestVersion)
	case !isTrue(queue["enabled"]) || !isTrue(queue["started"]):
		return "the queue " + queue[title] + " is closed"
	case nodes == 0:
		return "no node of the queue " + queue[title] + " is in operation"
	}
	return ""
}
