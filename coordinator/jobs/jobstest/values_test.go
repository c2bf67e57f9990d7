package jobstest

import (
	"net/http"
	"strings"
	"testing"
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/userapi"
)

func withValuesCode(c *coordinator.Config) {
	c.Definitions = append(c.Definitions, definitions.Folder{Name: "values", FS: fstest.MapFS{"definition.toml": {Data: []byte(`
format = 1
name = "values"
version = "1"
title = "Values"
resources = { memory = { default = "256 MiB", max = "8 GiB" } }
parameter = [
  { name = "x", type = "double", required = false },
  { name = "ra", xtype = "hms", required = false },
  { name = "range", type = "double", arraysize = "2", xtype = "interval", required = false },
]
run = { command = ["true"] }
output = [{ name = "answer", main = true, file = "answer.txt" }]
[resource.cores]
default = 2
`)}}})
}

func TestTypedFields(t *testing.T) {
	w := coordtest.NewWorld(t, withValuesCode)
	answer := w.Want(http.StatusSeeOther, w.Post("/rest/values", "x", "2460000.5", "ra", "bananä", "range", "1 +Inf",
		"resource_memory", "4G", "EXECUTIONDURATION", "1.5 h", "PHASE", "RUN"))
	w.WantWords(answer.Header.Get(userapi.WarningHeader), "ra:", "banan%C3%A4", "must be hours")

	url := answer.Header.Get("Location")
	if j := w.View(url); j.Resources.MemoryBytes != 4<<30 || j.RunLimitSeconds != 5400 {
		t.Errorf("got %d bytes and %d s, want 4 GiB and 1.5 h", j.Resources.MemoryBytes, j.RunLimitSeconds)
	}
	w.Site.Complete(url)
	for _, path := range []string{url, url + "/results/provjson"} {
		w.WantWords(w.Want(http.StatusOK, w.Get(path)).Text(), "2460000.5", "1 +Inf")
	}
}

func TestMisspeltTableInAFolderOnlyWarns(t *testing.T) {
	w := coordtest.NewWorld(t, withValuesCode)
	w.WantWords(strings.Join(w.DefinitionWarnings(), ""), "values/definition.toml", "resource: unknown key")
}

func TestLoweredRunLimitIsReported(t *testing.T) {
	w := coordtest.NewWorld(t, withValuesCode)
	w.WantWords(w.Post("/rest/values", "EXECUTIONDURATION", "3 d").Header.Get(userapi.WarningHeader), "time limit of 1 d")
}
