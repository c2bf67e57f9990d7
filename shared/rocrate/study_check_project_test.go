package rocrate

import (
	"encoding/json"
	"strings"
	"testing"

	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/study"
	"consort/shared/userapi"
)

// TestRecordedReads changes the record of a plot that has read the chain of a fit, and has not read the notes.
func TestRecordedReads(t *testing.T) {
	type files = []userapi.GroupFile
	sha := strings.Repeat("a", 64)
	other := strings.Repeat("b", 64)
	chain := userapi.GroupFile{Path: "chain", SHA256: sha, Job: "fit", Result: "files/chain"}
	notes := userapi.GroupFile{Path: "notes", SHA256: other}
	source := &Source{
		Bundle: &definition.Bundle{Definition: &definition.Definition{Script: new(definition.Script)}},
		Folder: script.Folder{{Entry: filelist.Entry{Path: "chain", SHA256: sha}}, {Entry: filelist.Entry{Path: "notes", SHA256: other}}},
	}
	source.indexed = source.Folder.Index("")
	facts := siteapi.Facts{Files: &siteapi.AttemptFiles{Reads: script.Reads{script.Read, script.NotRead}.Encode()}}

	for _, c := range []struct {
		name  string
		epoch uint64
		files files
		want  string
	}{
		{"as signed", 1, files{chain}, ""},
		{"with the reads of an earlier attempt", 2, files{chain, notes}, ""},
		{"an input removed", 2, nil, "which is missing from the job's record"},
		{"an input added", 1, files{chain, notes}, "disagree on whether"},
		{"an input in doubt", 1, files{{Path: "chain", SHA256: sha, Maybe: true}}, "disagree on whether"},
		{"another content", 1, files{{Path: "chain", SHA256: other}}, "did not receive"},
		{"a file of no row", 1, files{chain, {Path: "x", SHA256: sha, OfRow: true}}, "did not receive"},
		{"another result", 1, files{{Path: "chain", SHA256: sha, Job: "fit", Result: "files/log"}}, "an earlier step"},
		{"an absent job", 1, files{{Path: "chain", SHA256: sha, Job: "none", Result: "files/chain"}}, "an earlier step"},
	} {
		check := &checker{
			Archive: &Archive{Study: &Study{sources: map[string]*Source{"plot": source}}},
			results: study.Results{"fit": {{Output: "files", Path: "chain", SHA256: sha}, {Output: "files", Path: "log", SHA256: other}}},
			folders: map[string]*folderCheck{},
		}
		err := check.checkProject(JobItems{Step: 1, JobRecord: &userapi.JobRecord{
			Code:    "plot",
			Signed:  string(must(json.Marshal(siteapi.FragmentPayload{Epoch: c.epoch, Facts: facts}))),
			Project: &userapi.RecordProject{Groups: []*userapi.FileGroup{{Files: c.files}}},
		}})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}
