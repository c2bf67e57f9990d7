package cluster

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"consort/coordinator/auth"
	"consort/shared/userapi"
)

// Status asks all members for a report. It also works without a leader.
func (s *Service) Status(ctx context.Context, p auth.Principal) (*userapi.Cluster, error) {
	if err := s.cfg.Guard.Allow(p, auth.ReadCluster, auth.Cluster); err != nil {
		return nil, err
	}
	files := make(chan *userapi.Files, 1)
	go func() { files <- s.cfg.Files.Status(ctx) }()
	nodes, records, leader := s.askAll(ctx), s.records(), s.cfg.Replica.Status().LeaderID
	status := &userapi.Cluster{
		ID: s.cfg.ID, SeenBy: s.cfg.Self.Id, Level: s.cfg.State.Level(), Nodes: []userapi.Node{},
		Problems: append(s.clusterProblems(nodes, leader), nodeProblems(nodes)...),
	}
	status.Files = <-files
	status.Problems = append(status.Problems, s.fileProblems(nodes, status.Files)...)
	for _, n := range nodes {
		record := records.Find(n.ID)
		view := userapi.Node{
			ID: n.ID, Address: n.Address, URL: record.GetUrl(), Leader: n.ID == leader && n.reachable, Voter: n.Voter,
			Reachable: n.reachable, Applied: n.Applied, Free: n.Free, Clock: seconds(n.offset),
			Version: cmp.Or(n.Version, record.GetVersion()), Level: cmp.Or(n.Level, record.GetLevel()),
		}
		if !n.received.IsZero() {
			view.Contact = new(seconds(time.Since(n.received)))
		}
		status.Nodes = append(status.Nodes, view)
	}
	return status, nil
}

func seconds(d time.Duration) float64 { return float64(d.Milliseconds()) / 1000 }

func (s *Service) clusterProblems(nodes []node, leader string) []string {
	problems := []string{}
	add := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	voters, reachable := countVoters(nodes)
	if leader == "" {
		add("there is no leader: %d of %d voters answer, and %d are needed", reachable, voters, voters/2+1)
	}
	if voters > 0 && voters%2 == 0 {
		add("%d voters survive no more failures than %d; add or remove a node", voters, voters-1)
	}
	for _, id := range s.differing() {
		add(`node %s had another state than the others at the last comparison; run "consort cluster verify"`, id)
	}
	if level, err := commonLevel(nodes); err == nil && level > s.cfg.State.Level() {
		add(`all nodes know feature level %d; it begins within a day, or with "consort cluster upgrade"`, level)
	}
	return problems
}

func (s *Service) fileProblems(nodes []node, files *userapi.Files) (problems []string) {
	for _, n := range nodes {
		if n.reachable && n.StoreProblem != "" {
			problems = append(problems, "node "+n.ID+" "+n.StoreProblem)
		}
		if own := s.cfg.Files.String(); n.reachable && n.Store != own {
			problems = append(problems, fmt.Sprintf("node %s has the file store %q, node %s has %q; make [files] the same",
				n.ID, n.Store, s.cfg.Self.Id, own))
		}
	}
	if files == nil {
		return problems
	}
	add := func(count int, text string) {
		if count > 0 {
			problems = append(problems, fmt.Sprintf("%s: %d", text, count))
		}
	}
	add(files.Lost, "files that are lost, without an intact copy")
	add(files.Away, "files that cannot be read at the moment")
	add(files.Unsafe, "files that are not safe, with only one copy within reach")
	return problems
}

func nodeProblems(nodes []node) (problems []string) {
	for _, n := range nodes {
		if problem := n.problem(); problem != "" {
			problems = append(problems, fmt.Sprintf("node %s at %s: %s", n.ID, n.Address, problem))
		}
	}
	return problems
}

// Metrics returns the metrics about the cluster.
func (s *Service) Metrics() []prometheus.Collector {
	gauge := func(name, help string, value func() int64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help},
			func() float64 { return float64(value()) })
	}
	return []prometheus.Collector{
		gauge("consort_cluster_voters", "Members with a vote.",
			func() int64 { voters, _ := countVoters(s.lastKnown()); return int64(voters) }),
		gauge("consort_cluster_reachable_voters", "Voters that answer this node, with itself.",
			func() int64 { _, reachable := countVoters(s.lastKnown()); return int64(reachable) }),
		gauge("consort_cluster_clock_offset_seconds", "Greatest difference between this node's clock and another one.",
			func() int64 { return int64(greatestOffset(s.lastKnown()).Seconds()) }),
		gauge("consort_cluster_level", "Feature level of the cluster.",
			func() int64 { return int64(s.cfg.State.Level()) }),
		gauge("consort_cluster_differing_states", "Members with another state than most, at the last comparison.",
			func() int64 { return int64(len(s.differing())) }),
		gauge("consort_cluster_compared_timestamp_seconds", "When the states were last compared.",
			func() int64 { return s.records().Comparison.GetTimeUs() / 1e6 }),
		gauge("consort_disk_free_bytes", "Free space in the data folder.",
			func() int64 { free, _ := s.cfg.Disk(); return int64(free) }),
	}
}

func greatestOffset(nodes []node) (greatest time.Duration) {
	for _, n := range nodes {
		if n.reachable {
			greatest = max(greatest, n.offset.Abs())
		}
	}
	return greatest
}
