package pbs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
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
	hosts := []string{"-a"}
	if version(server) >= oldestVersion {
		hosts = []string{"-av"} // each vnode has a state and a queue of its own
	}
	nodes, err := s.runner.Query(ctx, "pbsnodes", hosts...)
	if err != nil {
		return batch.Capacity{}, err
	}
	if err := cmp.Or(checkReadable("qstat", queues, "queue_type"), checkReadable("pbsnodes", nodes, "state")); err != nil {
		return batch.Capacity{}, err
	}

	listed := parseAttributes(queues)
	if version(server) >= oldestVersion {
		s.queues.Store(&listed)
	}
	return capacity(s.user, server, listed, parseAttributes(nodes))
}

// server returns the settings of the server. Slurm's qstat has none.
func (s *System) server(ctx context.Context) (attributes, error) {
	out, err := s.query(ctx, "qstat", "-B", "-f")
	if err != nil {
		return nil, err
	}
	var server attributes
	if list := parseAttributes(out); len(list) > 0 {
		server = list[0]
	}
	s.isRecent.Store(version(server) >= recentVersion)
	return server, nil
}

func capacity(user string, server attributes, queues, nodes []attributes) (c batch.Capacity, err error) {
	if len(queues) == 0 {
		return c, fmt.Errorf("%w: qstat lists no queue", batch.ErrUnavailable)
	}
	for _, queue := range queues {
		p := batch.Partition{Name: queue[title], Limits: jobLimits(user, server, queue)}
		p.LongestWall = parseDuration(cmp.Or(queue["resources_max.walltime"], server["resources_max.walltime"]))
		for _, h := range hostsOf(nodesOf(queue, nodes)) {
			if h.Cores > 0 {
				p.AddNode(h)
			}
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

var outOfOrder = lazyregexp.New(`(?i)down|offline|unknown|stale|unresolvable|maintenance`)

// hostsOf adds up the vnodes of each machine that are in operation, because a chunk of a job can use several of them.
// A host may keep its memory or its GPUs in a vnode without cores.
func hostsOf(vnodes []attributes) map[string]siteapi.NodeKind {
	hosts := map[string]siteapi.NodeKind{}
	for _, v := range vnodes {
		if outOfOrder.MatchString(v["state"]) {
			continue
		}
		name := cmp.Or(v["resources_available.host"], v[title])
		h := hosts[name]
		h.Cores += parseCount(cmp.Or(v["resources_available.ncpus"], v["np"]))
		h.GPUs += parseCount(v["resources_available.ngpus"])
		h.MemoryBytes += parseSize(v["resources_available.mem"])
		hosts[name] = h
	}
	return hosts
}

const (
	// oldestVersion is the first one with long names of jobs. Torque has lower numbers; it would not reserve what select
	// requests.
	oldestVersion = 13
	// recentVersion is the first one that has both qsub -k d and qstat -E.
	recentVersion = 18
)

// version returns the first number of the server's version, or 0 if it is not known.
func version(server attributes) int {
	major, _, _ := strings.Cut(strings.TrimPrefix(server["pbs_version"], "PBSPro_"), ".")
	return parseCount(major)
}

// problem returns why a queue starts no jobs.
func problem(server, queue attributes, nodes int) string {
	switch version := version(server); {
	case version > 0 && version < oldestVersion:
		return fmt.Sprintf("Torque and PBS before version %d are not supported", oldestVersion)
	case !isTrue(queue["enabled"]) || !isTrue(queue["started"]):
		return "the queue " + queue[title] + " is closed"
	case nodes == 0:
		return "no node of the queue " + queue[title] + " is in operation"
	}
	return ""
}
