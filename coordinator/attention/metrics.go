package attention

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"consort/shared/userapi"
	"consort/shared/uws"
)

const (
	// maxNamed is how many series of each kind of line name their site or node.
	maxNamed = 20
	// others is the label of the remaining sites and nodes. It cannot be the name of a site.
	others = "(others)"
)

func gauge(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

var (
	linesMetric  = gauge("consort_attention", "Problems that need attention.", "kind", "urgency", "site", "node")
	totalMetric  = gauge("consort_attention_lines", "All problems that need attention.", "urgency")
	jobsMetric   = gauge("consort_jobs", "Jobs that are neither archived nor deleted.", "phase")
	waitMetric   = gauge("consort_queue_oldest_seconds", "How long the oldest queued job has been waiting for a site.")
	sitesMetric  = gauge("consort_sites", "Sites that are enrolled and not revoked.", "state")
	coresMetric  = gauge("consort_sites_cores", "Total number of cores at the sites that are accepting jobs.")
	freeMetric   = gauge("consort_sites_free_cores", "Free cores at the sites that are accepting jobs.")
	backupMetric = gauge("consort_backup_timestamp_seconds", "Time when the last backup was completed; 0 if no "+
		"backup is recorded.")
	certEndMetric = gauge("consort_certificate_end_timestamp_seconds", "Expiry time of each of this node's "+
		"certificates.",
		"certificate")
)

// Metrics returns the metrics about the federation. The number of their series does not grow with it.
func (s *Service) Metrics() []prometheus.Collector {
	a := s.cfg.Attempts
	return []prometheus.Collector{collector{s}, a.ended, a.failures, a.stages}
}

type collector struct{ *Service }

func (collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		linesMetric, totalMetric, jobsMetric, waitMetric, sitesMetric, coresMetric, freeMetric, backupMetric, certEndMetric,
	} {
		out <- d
	}
}

func (c collector) Collect(out chan<- prometheus.Metric) {
	set := func(d *prometheus.Desc, value int64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value), labels...)
	}
	for _, certificate := range c.cfg.Certificates() {
		set(certEndMetric, certificate.End.Unix(), certificate.Name)
	}

	f, nodes := c.find(context.Background()), c.cfg.Nodes.LastStatus()
	total := map[string]int64{userapi.Now: 0, userapi.Soon: 0}
	for labels, n := range countLines(f.with(nodes)) {
		set(linesMetric, n, labels.kind, labels.urgency, labels.site, labels.node)
		total[labels.urgency] += n
	}
	for urgency, n := range total {
		set(totalMetric, n, urgency)
	}

	all, err := c.federation(f, nodes)
	if err != nil { // the other metrics must still be served; a line reports the error
		return
	}
	for _, phase := range uws.Phases {
		if phase != uws.Archived {
			set(jobsMetric, int64(all.Jobs[string(phase)]), string(phase))
		}
	}
	var waited time.Duration
	if !all.WaitingSince.IsZero() {
		waited = max(0, c.cfg.Now().Sub(all.WaitingSince))
	}
	set(waitMetric, int64(waited.Seconds()))
	set(backupMetric, max(0, all.LastBackup.Unix()))
	paused := 0
	for _, n := range all.Sites.OnPurpose {
		paused += n
	}
	others := func(state string) int64 { return int64(all.Sites.ByState[state] - all.Sites.OnPurpose[state]) }
	set(sitesMetric, others(userapi.SiteOnline), "online")
	set(sitesMetric, others(userapi.SitePaused), "blocked")
	set(sitesMetric, int64(paused), "paused")
	set(sitesMetric, others(userapi.SiteOffline), "offline")
	set(coresMetric, int64(all.Sites.Cores))
	set(freeMetric, int64(all.Sites.FreeCores))
}

type lineLabels struct{ kind, urgency, site, node string }

// countLines counts the lines by their labels.
func countLines(lines []userapi.Attention) map[lineLabels]int64 {
	counts, named := map[lineLabels]int64{}, map[string]int{}
	for _, line := range lines {
		labels := lineLabels{line.Kind, line.Urgency, line.Site, line.Node}
		if counts[labels] == 0 {
			if named[line.Kind]++; named[line.Kind] > maxNamed {
				labels.site, labels.node = others, ""
			}
		}
		counts[labels]++
	}
	return counts
}
