package cluster

import (
	"cmp"
	"context"
	"slices"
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
	nodes := s.askAll(ctx)
	return s.describe(nodes, <-files), nil
}

// LastStatus is Status from the last reports and the last count of files. The caller checks who may see it.
func (s *Service) LastStatus() *userapi.Cluster {
	return s.describe(s.lastKnown(), s.cfg.Files.LastCount())
}

// describe returns the status. Its lines for attention are those that the nodes know, in no order.
func (s *Service) describe(nodes []node, files *userapi.Files) *userapi.Cluster {
	records, leader := s.records(), s.cfg.Replica.Status().LeaderID
	status := &userapi.Cluster{
		ID: s.cfg.ID, SeenBy: s.cfg.Self.Id, Level: s.cfg.State.Level(), Nodes: []userapi.Node{}, Files: files,
		Problems:  []string{},
		Attention: slices.Concat(s.clusterProblems(nodes, leader), nodeProblems(nodes), s.fileProblems(nodes, files)),
	}
	for _, line := range status.Attention {
		status.Problems = append(status.Problems, line.Title)
	}
	for _, n := range nodes {
		if n.reachable {
			status.Attention = append(status.Attention, n.Attention...)
		}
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
	return status
}

func seconds(d time.Duration) float64 { return float64(d.Milliseconds()) / 1000 }

// Metrics returns the metrics about the cluster.
func (s *Service) Metrics() []prometheus.Collector {
	gauge := func(name, help string, value func() int64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help},
			func() float64 { return float64(value()) })
	}
	return []prometheus.Collector{
		gauge("consort_cluster_voters", "Number of voting nodes in the cluster.",
			func() int64 { voters, _ := countVoters(s.lastKnown()); return int64(voters) }),
		gauge("consort_cluster_reachable_voters", "Number of voting nodes that this node can reach, including itself.",
			func() int64 { _, reachable := countVoters(s.lastKnown()); return int64(reachable) }),
		gauge("consort_cluster_clock_offset_seconds", "Largest difference between this node's clock and the clock "+
			"of any other node.",
			func() int64 { return int64(greatestOffset(s.lastKnown()).Seconds()) }),
		gauge("consort_cluster_level", "Feature level of the cluster.",
			func() int64 { return int64(s.cfg.State.Level()) }),
		gauge("consort_cluster_differing_states", "Number of nodes whose data differed from that of the majority "+
			"at the last comparison.",
			func() int64 { return int64(len(s.differing())) }),
		gauge("consort_cluster_compared_timestamp_seconds", "Time when the nodes last compared their data.",
			func() int64 { return s.records().Comparison.GetTimeUs() / 1e6 }),
		gauge("consort_disk_free_bytes", "Free space in the data directory.",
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
