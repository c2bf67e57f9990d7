package cluster_test

import (
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/examples"
)

// TestUpgradeKeepsProvenance: a job names the version of the coordinator that created it, or none if the feature level
// was too low to store that. It never names the version that runs now.
func TestUpgradeKeepsProvenance(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		cfg := folderOfFirstLevel(t)
		cfg.Version, cfg.Definitions = "v1", []definitions.Folder{{Name: "examples", FS: examples.FS}}
		n := startWith(t, cfg)
		newJob := func() string {
			job := n.Do(coordtest.Form("/rest/probe")).Header.Get("Location")
			return "/rest/probe/" + coordtest.JobID(job)
		}

		beforeLevel := newJob()
		upgrade := coordtest.Request{Method: http.MethodPost, Path: "/api/v1/cluster/upgrade", Token: coordtest.Operator}
		if answer := n.Do(upgrade); answer.Status != http.StatusOK {
			t.Fatalf("raise the level: %d %s", answer.Status, answer.Text())
		}
		ofFirst := newJob()
		stop(t, n)
		cfg.Version = "v2"
		n = startWith(t, cfg)

		for job, want := range map[string]string{
			beforeLevel: `[prov:role="Coordinator"]`,
			ofFirst:     `[prov:role="Coordinator", fed:softwareVersion="v1"]`,
			newJob():    `[prov:role="Coordinator", fed:softwareVersion="v2"]`,
		} {
			if got := n.Get(job + "/provn").Text(); !strings.Contains(got, want) {
				t.Errorf("the provenance of %s lacks %s:\n%s", job, want, got)
			}
		}
	})
}
