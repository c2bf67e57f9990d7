package jsonapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/userapi"
)

// withKinds adds a definition with each kind of parameter.
func withKinds(c *coordinator.Config) {
	const kinds = `format = 2
name = "kinds"
version = "1"
title = "Kinds"
run.command = ["/bin/true"]
resources.cores = { default = 1, min = 1, max = 4 }
output = [{ name = "answer", main = true, file = "answer.txt" }]
input = [{ name = "data", required = false }]
parameter = [
  { name = "source", type = "long" },
  { name = "energy", type = "double", default = 1, min = 0, unit = "keV" },
  { name = "fast", type = "boolean", default = false },
  { name = "band", options = [{ value = "g" }, { value = "r" }], default = "g" },
  { name = "name", pattern = "[A-Z][0-9]+", required = false },
  { name = "centre", type = "double", arraysize = "2", default = "0 0" },
  { name = "corners", type = "int", arraysize = "2", multiplicity = "*" },
  { name = "tags", multiplicity = "0..2" },
]
`
	c.Definitions = append(c.Definitions,
		definitions.Folder{Name: "kinds", FS: fstest.MapFS{"definition.toml": {Data: []byte(kinds)}}})
}

// given returns the parameters of a job that are no defaults, and its inputs.
func given(j userapi.Job) string {
	var all []string
	for _, p := range j.Parameters {
		if !p.Default {
			all = append(all, p.Name+"="+strings.Join(p.Values, "|"))
		}
	}
	for _, in := range j.Inputs {
		all = append(all, in.Name+"@"+in.FileName)
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// TestValuesInJSON checks what the server reads, and that the schema of the definition agrees with it.
func TestValuesInJSON(t *testing.T) {
	c := newContract(t, withKinds)
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("s.json", decode(t, c.call(200, "GET /definitions/kinds/schema", "").Body)); err != nil {
		t.Fatal(err)
	}
	schema := compiler.MustCompile("s.json")
	for _, test := range []struct {
		values, want string // want: the job's values, or the names of the wrong ones
		accepted     bool
		standard     bool // the schema has it
	}{
		{`"source":5853498713190525696`, "source=5853498713190525696", true, true},
		{`"source":1,"energy":0.1234567890123456789,"fast":true`, "energy=0.1234567890123456789, fast=true, source=1", true, true},
		{`"source":1,"centre":[1.5,-2],"tags":["a b","c"]`, "centre=1.5 -2, source=1, tags=a b|c", true, true},
		{`"source":1,"corners":[[1,2],[3,4]],"name":"M31"`, "corners=1 2|3 4, name=M31, source=1", true, true},
		{`"source":1,"resource_cores":4`, "source=1", true, true},
		{`"SOURCE":"1","energy":"3 keV","band":null`, "energy=3, source=1", true, false},
		{`"energy":2`, "source", false, false},
		{`"source":1.5,"energy":-1,"band":"z"`, "band energy source", false, false},
		{`"source":1,"centre":[1,2,3]`, "centre", false, false},
		{`"source":1,"tags":["a","b","c"]`, "tags", false, false},
		{`"source":1,"name":"xM31"`, "name", false, false},
		{`"source":1,"resource_cores":5`, "resource_cores", false, false},
		{`"source":1,"enrgy":1`, "enrgy", false, false},
		{`"source":1,"source":2`, "source", false, true},
	} {
		body := `{"definition":"kinds","run":true,"values":{` + test.values + `}}`
		if err := schema.Validate(decode(t, []byte(body))); (err == nil) != test.standard {
			t.Errorf("%s: the schema says %v, want valid: %v", test.values, err, test.standard)
		}
		a := c.try("POST /jobs", body)
		var got []string
		if a.Status == 201 {
			got = []string{given(parse[userapi.Job](t, a))}
		}
		for _, e := range parse[userapi.Problem](t, a).Errors {
			got = append(got, e.Name)
		}
		if slices.Sort(got); (a.Status == 201) != test.accepted || strings.Join(got, " ") != test.want {
			t.Errorf("%s: status %d with %q, want %q", test.values, a.Status, got, test.want)
		}
	}
}

// TestSchemasOfAllDefinitions checks that the schema of each example and test definition is a valid one.
func TestSchemasOfAllDefinitions(t *testing.T) {
	c := newContract(t)
	for _, d := range parse[userapi.DefinitionList](t, c.call(200, "GET /definitions", "")).Definitions {
		compiler := jsonschema.NewCompiler()
		_ = compiler.AddResource("s.json", decode(t, c.call(200, "GET /definitions/"+d.Name+"/schema", "").Body))
		if _, err := compiler.Compile("s.json"); err != nil {
			t.Errorf("%s: %v", d.Name, err)
		}
	}
}

func TestWrongRequestsForJobs(t *testing.T) {
	c := newContract(t)
	job := "/jobs/" + c.create(`{"definition":"trial","values":{"password":"x"}}`).ID
	for _, test := range []struct {
		address, body string
		status        int
		words         string
	}{
		{"POST /jobs", "", 400, "definition is missing"},
		{"POST /jobs", `{"definition":"trial"`, 400, "incomplete"},
		{"POST /jobs", `{"definition":"trial"} {}`, 400, "after its end"},
		{"POST /jobs", `definition=trial`, 400, "malformed"},
		{"POST /jobs", "{\"definition\":\"tri\xe9l\"}", 400, "not UTF-8"},
		{"POST /jobs", `{"definition":"trial","parameters":{"number":2}}`, 400, `unknown field \"parameters\"`},
		{"POST /jobs", `{"definition":"trial","values":[1]}`, 400, "must be objects"},
		{"POST /jobs", `{"definition":"trial","values":{"text":{"a":1}}}`, 400, `\"text\" must be a string`},
		{"POST /jobs", `{"definition":"trial","values":{"many":["a",null]}}`, 400, `\"many\" must be a string`},
		{"POST /jobs", `{"definition":"trial","values":{"text":[[[]]]}}`, 400, `\"text\" must be a string`},
		{"POST /jobs", `{"definition":"trial","values":{"number":10},"settings":{"DESTRUCTION":"x"}}`, 400,
			`"message":"must be at most 9"},{"name":"DESTRUCTION"`},
		{"POST /sweeps", `{"name":"x","definition":"trial","each":[{"name":"text","values":[{}]}]}`, 400, "arrays of strings"},
		{"POST /jobs", `{"definition":"trial","settings":{"label":"x"}}`, 400, "the settings are RUNID"},
		{"POST /jobs", `{"definition":"trial","reuse":true}`, 400, "only a job that starts immediately can reuse earlier results"},
		{"POST /jobs", `{"definition":"nothing"}`, 404, "nothing"},
		{"POST /jobs", `{"definition":"trial","values":{"text":"` + strings.Repeat("x", 70<<10) + `"}}`, 413, "text"},
		{"POST /sweeps", `{"name":"x","definition":"trial","every":[]}`, 400, `unknown field \"every\"`},
		{"PATCH " + job, "{}", 400, "changes nothing"},
		{"PATCH " + job, `{"values":{"number":null}}`, 400, "cannot remove"},
		{"POST " + job + "/repeat", "", 400, "password: is secret"},
		{"POST " + job + "/repeat", `{"values":{"pasword":null}}`, 400, `no parameter, input or resource \"pasword\"`},
		{"GET " + job + "/results/answer", "", 404, "the job is PENDING"},
		{"GET " + job + "?wait=soon", "", 400, "wait"},
	} {
		if a := c.try(test.address, test.body); a.Status != test.status || !strings.Contains(a.Text(), test.words) {
			t.Errorf("%s %.80s: %d %.300s, want %d %q", test.address, test.body, a.Status, a.Text(), test.status, test.words)
		}
	}
	c.WantWords(c.upload(400, "POST /jobs", part{"request", "", `{"definition":"trial"}`}, part{"number", "", "2"}).Text(),
		"the part number has no file name")

	for _, address := range []string{"PATCH ", "DELETE ", "POST /run", "POST /abort", "POST /repeat", "GET /results/answer", "GET ?wait=1"} {
		method, rest, _ := strings.Cut(address, " ")
		c.WantWords(c.as(coordtest.Bob).call(404, method+" "+job+rest, "").Text(), "there is no such job")
	}
	if list := parse[userapi.JobList](t, c.call(200, "GET /jobs", "")); len(list.Jobs) != 1 {
		t.Errorf("there are %d jobs after the refusals, want 1", len(list.Jobs))
	}
}

// TestJSONAsFile: curl and browsers give the JSON a file name.
func TestJSONAsFile(t *testing.T) {
	c := newContract(t, withKinds)
	j := parse[userapi.Job](t, c.upload(201, "POST /jobs",
		part{"request", "job.json", "\uFEFF" + `{"definition":"kinds","values":{"source":1}}`}, part{"data", "a.txt", "a"}))
	if got, want := given(j), "data@a.txt, source=1"; got != want {
		t.Errorf("the job has %s, want %s", got, want)
	}
}

// TestUntouchedForm has what a form that was made from the schema sends for settings.
func TestUntouchedForm(t *testing.T) {
	c := newContract(t)
	c.create(`{"definition":"trial","settings":{"RUNID":"","EXECUTIONDURATION":0,"DESTRUCTION":"","NOTIFY":"none",
		"PRIORITY":0,"RUNSITE":[],"AVOIDSITE":[]}}`)
	const sweep = `{"name":"x","definition":"trial","each":[{"name":"number","text":"1"}],"settings":{"DESTRUCTION":%q}}`
	c.WantWords(c.call(400, "POST /sweeps", fmt.Sprintf(sweep, "x")).Text(), `"name":"DESTRUCTION"`)
	c.call(201, "POST /sweeps", fmt.Sprintf(sweep, ""))
}

func TestNumbersInSweeps(t *testing.T) {
	c := newContract(t, withKinds)
	change := parse[userapi.SweepChange](t, c.call(200, "POST /sweeps", `{"name":"x","definition":"kinds","dryRun":true,
		"each":[{"name":"source","values":[5853498713190525696]}],
		"rows":{"columns":["centre","fast","energy"],"rows":[{"cells":[[1,2],true,0.5]},{"cells":["3 4",false,null]}]}}`))
	want := "map[centre:1 2 energy:0.5 fast:true source:5853498713190525696]"
	if got := fmt.Sprint(change.First[0].Cells); got != want || change.New != 2 {
		t.Errorf("%d rows, the first is %s; want 2 and %s", change.New, got, want)
	}
}

func TestTokenWithoutUser(t *testing.T) {
	c := newContract(t, func(c *coordinator.Config) { c.Auth.AnonymousOperator = true })
	c.WantWords(c.as("").call(400, "POST /tokens", "{}").Text(), "a token belongs to a user")
}

func TestCreateWithKey(t *testing.T) {
	c := newContract(t)
	var ids []string
	for range 2 {
		a := c.call(201, "POST /jobs", `{"definition":"trial","run":true}`, userapi.KeyHeader, "one")
		ids = append(ids, parse[userapi.Job](t, c.Want(200, c.GetAs(c.token, a.Header.Get("Location")))).ID)
	}
	if ids[0] != ids[1] {
		t.Errorf("one key made the jobs %v", ids)
	}
	c.call(409, "POST /jobs", `{"definition":"trial"}`, userapi.KeyHeader, "one")
}

func TestRepeatJob(t *testing.T) {
	c := newContract(t)
	first := parse[userapi.Job](t, c.upload(201, "POST /jobs", part{"request", "",
		`{"definition":"trial","values":{"number":3,"text":"a","resource_cores":2},"settings":{"RUNID":"crab"}}`},
		part{"data", "a.dat", "a"}))
	for _, test := range []struct{ body, want string }{
		{"", "data@a.dat, number=3, text=a; crab; 2 cores; []"},
		{`{"values":{"number":4,"text":null},"settings":{"RUNID":null}}`, "data@a.dat, number=4; ; 2 cores; []"},
		{`{"definition":"probe","values":{"data":null}}`,
			"text=a; crab; 2 cores; [number is left out, because the code probe does not accept it]"},
	} {
		j := parse[userapi.SavedJob](t, c.call(201, "POST /jobs/"+first.ID+"/repeat", test.body))
		got := fmt.Sprintf("%s; %s; %d cores; %v", given(j.Job), j.Label, j.Resources.Cores, j.Warnings)
		if got != test.want {
			t.Errorf("%s: %s, want %s", test.body, got, test.want)
		}
	}
	j := parse[userapi.Job](t, c.upload(201, "POST /jobs/"+first.ID+"/repeat", part{"data", "b.dat", "b"}))
	if got, want := given(j), "data@b.dat, number=3, text=a"; got != want {
		t.Errorf("with another file: %s, want %s", got, want)
	}
}

func TestWaitForJob(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		c := newContract(t, coordtest.InMemory)
		j := c.create(`{"definition":"trial"}`)
		wait := func(query string) <-chan *coordtest.Answer {
			answer := make(chan *coordtest.Answer, 1)
			go func() { answer <- c.GetAs(c.token, "/api/v1/jobs/"+j.ID+"?wait=600"+query) }()
			synctest.Wait()
			return answer
		}

		begun := time.Now()
		if got := parse[userapi.Job](t, <-wait("")); got.Phase != "PENDING" || time.Since(begun).Round(time.Second) != 50*time.Second {
			t.Errorf("%s after %v, want PENDING after 50 s", got.Phase, time.Since(begun))
		}
		end, change := wait(""), wait(fmt.Sprint("&version=", j.Version))
		c.call(200, "PATCH /jobs/"+j.ID, `{"settings":{"RUNID":"crab"}}`)
		if got := parse[userapi.Job](t, <-change); got.Label != "crab" {
			t.Errorf("the wait for another version got the label %q, want crab", got.Label)
		}
		c.call(200, "POST /jobs/"+j.ID+"/abort", "")
		if got := parse[userapi.Job](t, <-end); got.Phase != "ABORTED" || time.Since(begun) > time.Minute {
			t.Errorf("the wait for the end got %s after %v, want ABORTED at once", got.Phase, time.Since(begun))
		}
	})
}

func TestSomeRowsOfSweep(t *testing.T) {
	c := newContract(t)
	c.call(201, "POST /sweeps", `{"name":"a","definition":"trial","each":[{"name":"number","text":"1..3"}]}`)
	const pairs = `{"name":"b","definition":"trial","dryRun":true,"each":[
		{"name":"data","text":"sweep:a/answer","where":%q},{"name":"extra","text":"sweep:a/side"}]}`
	change := parse[userapi.SweepChange](t, c.call(200, "POST /sweeps", fmt.Sprintf(pairs, "at:1_3_2")))
	if change.New != 3 || change.First[1].Name != "3" {
		t.Errorf("two results of the same rows in another order give %d rows: %v; want 1, 3, 2", change.New, change.First)
	}
	c.WantWords(c.call(400, "POST /sweeps", fmt.Sprintf(pairs, "at:1-2")).Text(), "must select the same rows as data")

	c.WantWords(c.call(200, "POST /sweeps", `{"name":"a","definition":"trial","replace":true,"values":{"text":"other"},
		"each":[{"name":"number","text":"1"}]}`).Text(), "also reruns 2 rows")
}
