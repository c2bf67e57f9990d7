package uws_test

import (
	"maps"
	"net/http"
	"net/url"
	"testing"
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

const twoTables = `format = 1
name = "match"
version = "1"
title = "Match"
[run]
command = ["/bin/true"]
[[input]]
name = "left"
from = ["upload", "url"]
[[input]]
name = "right"
from = ["upload", "url"]
required = false
[[output]]
name = "pairs"
main = true
file = "pairs.vot"
`

// TestSeveralUploads gives UPLOAD to each route that takes it, in the body and in the query.
func TestSeveralUploads(t *testing.T) {
	w := coordtest.NewWorld(t, func(c *coordinator.Config) {
		files := fstest.MapFS{"match/definition.toml": &fstest.MapFile{Data: []byte(twoTables)}}
		c.Definitions = append(c.Definitions, definitions.Folder{Name: "match", FS: files})
	})
	const a, b = "https://archive.example/t?id=1", "https://archive.example/t?id=2"

	inBody := func(path string, uploads []string) *coordtest.Answer {
		var pairs []string
		for _, upload := range uploads {
			pairs = append(pairs, "UPLOAD", upload)
		}
		return w.Post(path, pairs...)
	}
	inQuery := func(path string, uploads []string) *coordtest.Answer {
		return w.Post(path + "?" + url.Values{"UPLOAD": uploads}.Encode())
	}
	wantInputs := func(what, job, left, right string) {
		t.Helper()
		var shown struct {
			Inputs []struct{ Name, FromURL string }
		}
		w.JSON("", "/jobs/"+coordtest.JobID(job), &shown)
		got, want := map[string]string{"right": ""}, map[string]string{"left": left, "right": right}
		for _, in := range shown.Inputs {
			got[in.Name] = in.FromURL
		}
		if !maps.Equal(got, want) {
			t.Errorf("%s: the inputs are %q, want %q", what, got, want)
		}
	}

	for _, c := range []struct {
		uploads     []string
		left, right string
		refusal     string
	}{
		{uploads: []string{"left," + a + ";right," + b}, left: a, right: b},
		{uploads: []string{"RIGHT," + b + "; left," + a}, left: a, right: b},
		{uploads: []string{"left," + a, "right," + b}, left: a, right: b},
		{uploads: []string{"left,https://archive.example/t;session=7?id=1"}, left: "https://archive.example/t;session=7?id=1"},
		{uploads: []string{"left," + a + ";x=1,2;right," + b + ";"}, left: a + ";x=1,2", right: b + ";"},
		{uploads: []string{"left," + a + ";ra,dec:up"}, left: a + ";ra,dec:up"},
		{uploads: []string{"left," + a + ";from=x," + b}, left: a + ";from=x," + b},
		{uploads: []string{"left," + a + ";rihgt," + b}, refusal: "rihgt"},
		{uploads: []string{"left," + a + ";right-table," + b}, refusal: "right-table"},
		{uploads: []string{"left," + a + ";right,missing.vot"}, refusal: "right,missing.vot"}, // pyvo sends this
		{uploads: []string{"left," + a + ";rihgt,param:rihgt"}, refusal: "part"},
	} {
		for _, send := range []func(string, []string) *coordtest.Answer{inBody, inQuery} {
			for _, path := range []string{"/rest/match", w.Create("match") + "/parameters"} {
				answer := send(path, c.uploads)
				if c.refusal != "" {
					w.WantWords(w.Want(http.StatusBadRequest, answer).Text(), c.refusal)
					continue
				}
				wantInputs(c.uploads[0], w.Want(http.StatusSeeOther, answer).Header.Get("Location"), c.left, c.right)
			}
		}
	}

	attempt, answer := startSync(w, coordtest.Form("/sync/match", "UPLOAD", "left,"+a+";right,"+b))
	wantInputs("/sync", attempt.Job, a, b)
	attempt.Fail(definition.ClassUser, "no pairs", siteapi.Facts{})
	answer()
}
