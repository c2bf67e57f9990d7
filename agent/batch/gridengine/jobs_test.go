package gridengine

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"consort/agent/batch"
	"consort/shared/siteapi"
)

// recorded returns the output of a command of Grid Engine 8.1.9.
func recorded(t testing.TB, name string) string {
	t.Helper()
	data, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func compare[T any](t *testing.T, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestParseQueue(t *testing.T) {
	list, err := parseQueue(recorded(t, "qstat.xml"), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, s := range list {
		got = append(got, strings.TrimSpace(fmt.Sprintln(s.ID, s.Name, s.Index, s.State, s.Node)))
	}
	compare(t, got, []string{
		"2 run 0 running localhost", "3.1 arr 1 running localhost",
		"3.2 arr 2 queued", "3.3 arr 3 queued", "3.4 arr 4 queued", "3.5 arr 5 queued",
		"4 e100 0 stuck", "5 badwd 0 stuck", "7 held 0 held", "11 STDIN 0 held",
	})

	for _, out := range []string{"", "<comunication_error/>", recorded(t, "qstat.xml")[:900]} {
		if _, err := parseQueue(out, time.Now()); !errors.Is(err, batch.ErrUnavailable) {
			t.Errorf("%.30q: %v", out, err)
		}
	}
}

// TestOtherFormats has invented changes of a real answer.
func TestOtherFormats(t *testing.T) {
	for _, element := range []string{"job_list", "JB_job_number", "JB_name", "queue_info"} {
		var unreadable *batch.UnreadableError
		out := strings.ReplaceAll(recorded(t, "qstat.xml"), element, "other")
		if list, err := parseQueue(out, time.Now()); !errors.As(err, &unreadable) {
			t.Errorf("without %s: %d jobs, %v; want that the answer is refused", element, len(list), err)
		}
	}
}

// TestTimesOfOpenClusterScheduler has an invented record, with times as the source of that system prints them.
func TestTimesOfOpenClusterScheduler(t *testing.T) {
	r := parseHistory("jobnumber 6\nstart_time 2026-01-02 03:04:05.250000\nend_time 2026-01-02 03:05:05.750000\n" +
		"failed 37\nexit_status 137\ncategory -l h_rt=60\n")[0].Record
	compare(t, r.Start, time.Date(2026, 1, 2, 3, 4, 5, 250e6, time.UTC))
	compare(t, r.Cause, batch.OverRunLimit)
}

func TestParseState(t *testing.T) {
	for want, all := range map[batch.State]string{
		batch.Queued: "qw Rq", batch.Held: "hqw hRq", batch.Running: "r t Rr Rt hr", batch.Suspended: "s S T tS Rs",
		batch.Stuck: "Eqw Ehqw", batch.Ending: "dr dt dS",
	} {
		for letters := range strings.FieldsSeq(all) {
			compare(t, parseState(letters), want)
		}
	}
}

func TestParseHistory(t *testing.T) {
	var got []string
	for _, e := range parseHistory(recorded(t, "qacct.txt"))[1:7] {
		r := e.Record
		got = append(got, fmt.Sprintf("%s %s %s %d %v %dM",
			r.ID, e.Ref.Name, r.Cause, r.ExitCode, r.End.Sub(r.Start), r.MaxRSSBytes>>20))
	}
	compare(t, got, []string{
		"4 e100 unknown 0 0s 7M", "5 badwd unknown 0 0s 0M", "8 three exited 3 0s 7M", "6 wall run-limit 0 3s 7M",
		"2 run unknown 0 9s 7M", // by the signal USR2
		"3.1 arr cancelled 0 9s 7M",
	})
}

func TestParseCapacity(t *testing.T) {
	disabled := recorded(t, "queues.xml")
	main := disabled[strings.Index(disabled, "<Queue-List>"):strings.Index(disabled, "</queue_info>")]
	queue := func(name, wall string) string {
		return strings.NewReplacer("main.q", name, "infinity", wall, "<state>d", "<state>a").Replace(main)
	}
	out := strings.Replace(disabled, main, main+queue("long.q", "2:01:00:00")+queue("short.q", "00:10:00"), 1)
	c, err := parseCapacity(out, []string{"long.q@localhost"})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, p := range c.Partitions {
		got = append(got, fmt.Sprint(p.Name, " ", p.Nodes, p.Cores, p.NodeCores, p.MemoryBytes>>30,
			int(p.LongestWall/time.Minute), p.Unavailable == ""))
	}
	compare(t, got, []string{
		"* 1 8 8 23 0 true", "long.q 1 8 8 23 2940 true", "main.q 0 0 1 0 0 false", "short.q 1 8 1 23 10 true",
	})
	for queue, cores := range map[string]int{"*": 8, "short.q": 1} {
		p := c.Partition(queue)
		compare(t, p.Kinds, []siteapi.NodeKind{{Count: 1, Cores: cores, MemoryBytes: p.NodeMemory}})
	}
}

func TestCheckPlacement(t *testing.T) {
	for option, isRight := range map[string]bool{
		"-l arch=lx-amd64": true, "-p -10": true,
		"-l": false, "-r y": false, "-l a=b -r y": false, "-l a=b,h_rt=5": false, "-l h_vmem=1M": false, "": false,
	} {
		if err := CheckPlacement(batch.Placement{Options: []string{option}}); (err == nil) != isRight {
			t.Errorf("%q: %v", option, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, name := range []string{"qstat.xml", "queues.xml", "qacct.txt"} {
		f.Add(recorded(f, name))
	}
	f.Fuzz(func(t *testing.T, out string) {
		parseErrors(out)
		parseMemory(out)
		parseHistory(out)
		if list, err := parseQueue(out, time.Now()); err != nil && len(list) > 0 {
			t.Errorf("jobs from a damaged answer: %v", list)
		}
		if c, err := parseCapacity(out, nil); err == nil && len(c.Partitions) == 0 {
			t.Error("no partition")
		}
	})
}

// TestWallTimeOnSilentNode has an invented answer.
func TestWallTimeOnSilentNode(t *testing.T) {
	const out = `<job_info><queue_info><Queue-List><name>main.q@n1</name><state>au</state><job_list>
		<JB_job_number>2</JB_job_number><JB_name>run</JB_name><state>r</state>
		<JAT_start_time>2026-01-02T03:00:00</JAT_start_time><hard_request name="h_rt">3600</hard_request>
		</job_list></Queue-List></queue_info></job_info>`
	for minutes, want := range map[int]batch.State{59: batch.Running, 61: batch.Ended} {
		list, err := parseQueue(out, time.Date(2026, 1, 2, 3, minutes, 0, 0, time.UTC))
		if err != nil || list[0].State != want || list[0].Cause != batch.NodeFailed {
			t.Errorf("after %d minutes: %+v, %v; want %s on a failed node", minutes, list, err, want)
		}
	}
}

func TestParseIdle(t *testing.T) {
	for state, want := range map[string]int{"": 2, "d": 0, "a": 0} {
		idle, err := parseIdle(strings.Replace(recorded(t, "queues.xml"), "<state>d", "<state>"+state, 1))
		if err != nil || idle["main.q"][0].Cores != want {
			t.Errorf("state %q: got %+v, %v; want %d idle cores", state, idle, err, want)
		}
	}
}
