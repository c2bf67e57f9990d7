package attemptstest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

// TestNoFactIsLost reports each field of siteapi.Facts with a value of its own, and looks for the values in what
// users can read of the job. A field that is missing there was lost on the way.
func TestNoFactIsLost(t *testing.T) {
	w := newWorld(t)
	for _, booleans := range []bool{false, true} {
		checkFacts(t, w, booleans)
	}
}

// shownAs has the text that users see for each value of a boolean, because "true" alone could be any field.
var shownAs = map[string]map[bool]string{
	".Transfers.Out": {false: `direction":"in"`, true: `direction":"out"`},
}

func checkFacts(t *testing.T, w *world, booleans bool) {
	job := w.Run("configured")
	a := w.TakeLeaseOf(job)
	facts := siteapi.Facts{}
	values := map[string]string{}
	number := 0
	fill(reflect.ValueOf(&facts).Elem(), "", booleans, &number, values)
	facts.Configs[0].Name, values[".Configs.Name"] = "model.ini", "model.ini" // others are not of this job
	facts.Transfers[0].Name, values[".Transfers.Name"] = "data", "data"
	facts.NoteCodes[0] = siteapi.NoteUsedSite // unknown codes are not stored
	values[".NoteCodes"] = siteapi.NoteUsedSite

	if status, e := w.Site.Call(a.Path()+"/report", siteapi.Report{State: "submitted", Facts: facts}, nil); e != nil {
		t.Fatalf("%d %+v", status, e)
	}
	seen := w.Get(job).Text() // has the reason why the job waits
	facts.Logs = []siteapi.Log{a.StoreLog("stdout", "text of the log")}
	a.Commit(facts, coordtest.MainOutput("x"))
	seen += w.Get("/api/v1/jobs/"+a.Job).Text() + w.Get(job+"/provjson").Text()
	delete(values, ".Accepted") // users see the stages, which begin in cluster time

	// Only a reproduction needs these. It reads them from what the site has signed.
	signed := w.Get("/api/v1/provenance/study/jobs?id=" + a.Job).Text()
	for _, field := range []string{".Processor", ".HashSeed", ".Transfers.FileName"} {
		if strings.Contains(signed, values[field]) {
			delete(values, field)
		}
	}
	for field, value := range values {
		if !strings.Contains(strings.ReplaceAll(seen, `": "`, `":"`), value) {
			t.Errorf("%s (%s) does not reach the user", field, value)
		}
	}
}

// fill gives every field below v a value of its own, and records under which text users must see it.
func fill(v reflect.Value, path string, booleans bool, number *int, values map[string]string) {
	*number++
	n := *number
	record := func(value any) { values[path] = strings.Trim(fmt.Sprint(value), `"`) }
	switch value := v.Addr().Interface().(type) {
	case *time.Time:
		*value = time.Date(2026, 1, 1, 0, 0, n, 0, time.UTC)
		record(value.Format("15:04:05"))
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			name := v.Type().Field(i).Name
			needsProof := name == "Logs" || path+name == "Files"
			if !needsProof && name != "Secrets" { // see TestSecretsInOutputs
				fill(v.Field(i), path+"."+name, booleans, number, values)
			}
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), path, booleans, number, values)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), path, booleans, number, values)
	case reflect.String:
		text := fmt.Sprintf("fact%d", n)
		if strings.HasSuffix(path, "SHA256") {
			text = fmt.Sprintf("%064x", n)
		}
		v.SetString(text)
		record(text)
	case reflect.Int, reflect.Int64:
		v.SetInt(int64(7000 + n))
		record(v.Int())
	case reflect.Float64:
		v.SetFloat(float64(7000 + n))
		record(7000 + n)
	case reflect.Bool:
		v.SetBool(booleans)
		values[path] = cmp.Or(shownAs[path][booleans], "add the field to shownAs")
	default:
		data, _ := json.Marshal(v.Interface())
		panic("no value for " + path + ": " + string(data))
	}
}
