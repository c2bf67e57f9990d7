package launch

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestKillBesideLane: only a code that was seen above its memory is blamed when the memory of all lanes runs out.
func TestKillBesideLane(t *testing.T) {
	a := &workspace.Ended{OnDisk: workspace.OnDisk{Job: jobtest.New(t)}, End: batch.Record{Cause: batch.Exited}}
	failed := job.Failf(definition.ClassDefinition, "failed")
	if err := ExcuseLane(a, failed); !errors.Is(err, failed) {
		t.Errorf("without a kill: %v, want the failure of the code", err)
	}
	err := errors.Join(os.MkdirAll(a.Dir.Meta(), 0o700), os.WriteFile(a.Dir.MetaFile("node-memory"), nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	for cause, want := range map[batch.Cause]definition.Class{
		batch.Exited: definition.ClassPreempted, batch.Unknown: definition.ClassPreempted,
		batch.OutOfMemory: failed.Class, batch.Cancelled: failed.Class,
	} {
		a.End.Cause = cause
		if got, ok := errors.AsType[*job.Failure](ExcuseLane(a, failed)); !ok || got.Class != want {
			t.Errorf("%s: got %+v, want the class %s", cause, got, want)
		}
	}
}

// TestNoRecordIsLost gives each field of batch.Record a value of its own, and looks for the values in the facts
// that go to the coordinators. TestNoFactIsLost in coordinator/attempts follows them from there to the user.
func TestNoRecordIsLost(t *testing.T) {
	end := batch.Record{Ended: true, Cause: batch.Exited} // both become the phase and the class of a failure
	want := map[string]string{}
	v := reflect.ValueOf(&end).Elem()
	for i := range v.NumField() {
		name := v.Type().Field(i).Name
		switch field := v.Field(i).Addr().Interface().(type) {
		case *time.Time:
			*field = time.Date(2026, 1, 1, 0, 0, i, 0, time.UTC)
			want[name] = field.Format("15:04:05")
		case *string:
			*field = fmt.Sprint("text", i)
			want[name] = *field
		case *int64:
			*field = int64(7000 + i)
			want[name] = fmt.Sprint(*field)
		case *float64:
			*field = float64(7000 + i)
			want[name] = fmt.Sprint(*field)
		case *int:
			if name != "Signal" { // with a signal there is no exit code; see below
				*field = 70 + i
				want[name] = fmt.Sprint(*field)
			}
		}
	}
	check := func(want map[string]string) {
		t.Helper()
		var facts siteapi.Facts
		AddRecord(&facts, end)
		data, err := json.Marshal(facts)
		if err != nil {
			t.Fatal(err)
		}
		for name, text := range want {
			if !strings.Contains(string(data), text) {
				t.Errorf("%s (%s) is not in the facts %s", name, text, data)
			}
		}
	}
	check(want)
	end.Signal = 9
	check(map[string]string{"Signal": "SIGKILL"})
}

func TestAddAccounting(t *testing.T) {
	start := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	var f siteapi.Facts
	AddRecord(&f,
		batch.Record{Cause: batch.Exited, ExitCode: 4, Start: start, End: start.Add(2 * time.Second), CPUSeconds: 1,
			Node: "n1"})
	if f.ExitCode == nil || *f.ExitCode != 4 || f.Usage.WallSeconds != 2 || f.Node != "n1" || f.Signal != "" {
		t.Errorf("got %+v", f)
	}
	f = siteapi.Facts{}
	AddRecord(&f, batch.Record{Cause: batch.Exited, Signal: 15})
	if f.ExitCode != nil || f.Signal != "SIGTERM" || f.Ended.IsZero() {
		t.Errorf("got %+v", f)
	}
}
