package request

import (
	"bytes"
	"encoding/json"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"unicode/utf8"

	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func liveBytes() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // pools
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// TestSurveyKnowsTheMemory compares the estimate with what the decoded value holds.
func TestSurveyKnowsTheMemory(t *testing.T) {
	many := func(form, each string) string {
		parts := make([]string, 20_000)
		for i := range parts {
			parts[i] = strings.ReplaceAll(each, "#", fmt.Sprint(i))
		}
		return fmt.Sprintf(form, strings.Join(parts, ","))
	}
	sweep := func() any { return new(userapi.SubmitSweep) }
	for name, c := range map[string]struct {
		text string
		into func() any
	}{
		"empty rows":   {many(`{"rows":{"rows":[%s]}}`, `{}`), sweep},
		"rows":         {many(`{"rows":{"rows":[%s]}}`, `{"cells":[`+strings.Repeat(`"1.#",`, 19)+`2]}`), sweep},
		"values":       {many(`{"values":{%s}}`, `"name#":[1,"a"]`), sweep},
		"one list":     {many(`{"EACH":[{"values":[%s]}]}`, `#`), sweep},
		"folders":      {many(`{"files":{%s}}`, `"f#":{"members":{"a":{}}}`), sweep},
		"imported":     {many(`{"jobs":[%s]}`, `{}`), func() any { return new(userapi.JobImport) }},
		"poll":         {many(`{"tags":[%s]}`, `"#"`), func() any { return new(siteapi.PollRequest) }},
		"without type": {many(`[%s]`, `{"a":[#]}`), func() any { return new(any) }},
	} {
		text, v := []byte(c.text), c.into()
		found, before := surveyJSON(text, v), liveBytes()
		if err := json.Unmarshal(text, v); err != nil || found.unknown != nil {
			t.Fatalf("%s: %v, unknown field %v; want that it is read", name, err, found.unknown)
		}
		if held := liveBytes() - before; found.kept < held*9/10 || found.kept > 4*held {
			t.Errorf("%s: the estimate is %d bytes, want from about %d to four times that", name, found.kept, held)
		}
		runtime.KeepAlive(v)
		runtime.KeepAlive(text)
	}
}

// FuzzSurvey checks that the survey finds the unknown fields that package json finds, and needs little memory itself.
func FuzzSurvey(f *testing.F) {
	for _, seed := range []string{
		`{"name":"a","values":{"x":[1,[2]]},"each":[{"NAME":"n","text":"1..3"}]}`, `{"rows":{"rows":[{"cell":[]}]}}`,
		`{"files":{"a":{"members":{"b":{"\u0073ize":1,"ſize":2}}}}}`, `{"key":"\"","name":1}`, `{"a`, `[[[[`, `}`, `{"":"\`,
	} {
		f.Add([]byte(seed))
	}
	surveyJSON(nil, new(userapi.SubmitSweep))
	f.Fuzz(func(t *testing.T, text []byte) {
		var found *survey
		testenv.CheckAllocations(t, 1<<20+200*len(text), func() { found = surveyJSON(text, new(userapi.SubmitSweep)) })
		if !utf8.Valid(text) || json.Unmarshal(text, new(userapi.SubmitSweep)) != nil {
			return
		}
		d := json.NewDecoder(bytes.NewReader(text))
		d.DisallowUnknownFields()
		if err := d.Decode(new(userapi.SubmitSweep)); (err != nil) != (found.unknown != nil) {
			t.Errorf("unknown field: %v, want as package json has it: %v", found.unknown != nil, err)
		}
	})
}
