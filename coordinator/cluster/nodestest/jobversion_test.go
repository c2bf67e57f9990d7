package nodestest

import (
	"net/http"
	"strings"
	"testing"
	"testing/fstest"

	"consort/coordinator/command"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/examples"
	"consort/shared/testenv"
)

var probeOfFirstLevel = definitions.Folder{Name: "old", FS: fstest.MapFS{"definition.toml": {Data: []byte(`format = 1
name = "probe"
version = "1.0.0"
title = "Probe"
run.command = ["true"]
output = [{ name = "answer", main = true, file = "answer.txt" }]
`)}}}

// TestDefinitionsWaitForLevel: the new examples are published when the old program cannot come back.
func TestDefinitionsWaitForLevel(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		cfg := folderOfLevel(t, &command.FeatureLevel{Level: command.LevelFloor})
		cfg.Definitions = []definitions.Folder{probeOfFirstLevel, {Name: "examples", FS: examples.FS, BuiltIn: true}}
		n := startWith(t, cfg)
		version := func() string { return n.Get("/api/v1/definitions/probe").Text() }
		list := n.Do(coordtest.Request{Method: http.MethodGet, Path: "/api/v1/definitions", Token: coordtest.Operator})
		coordtest.CheckHas(t, list.Text(), "definitions need feature level", "probe 1.2.0; see consort cluster upgrade")
		coordtest.CheckHas(t, version(), `"name":"probe","version":"1.0.0"`)

		n.Do(coordtest.Request{Method: http.MethodPost, Path: "/api/v1/cluster/upgrade", Token: coordtest.Operator})
		testenv.WaitFor(t, "no definition waits", func() bool { return n.WaitingDefinitions() == "" })
		coordtest.CheckHas(t, version(), `"name":"probe","version":"1.2.0"`)
		if problems := n.DefinitionErrors(); len(problems) > 0 {
			t.Errorf("got the errors %q, want none", problems)
		}
	})
}

// TestUpgradeKeepsProvenance: a job names the version of the coordinator that created it, and never the version
// that runs now.
func TestUpgradeKeepsProvenance(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		cfg := coordtest.NewConfig(t, simulated)
		cfg.Version, cfg.Definitions = "v1", []definitions.Folder{probeOfFirstLevel}
		n := startWith(t, cfg)
		newJob := func() string {
			job := n.Do(coordtest.Form("/rest/probe")).Header.Get("Location")
			return "/rest/probe/" + coordtest.JobID(job)
		}

		ofFirst := newJob()
		stop(t, n)
		cfg.Version = "v2"
		n = startWith(t, cfg)

		for job, want := range map[string]string{
			ofFirst:  `[prov:role="Coordinator", fed:softwareVersion="v1"]`,
			newJob(): `[prov:role="Coordinator", fed:softwareVersion="v2"]`,
		} {
			if got := n.Get(job + "/provn").Text(); !strings.Contains(got, want) {
				t.Errorf("the provenance of %s lacks %s:\n%s", job, want, got)
			}
		}
	})
}
