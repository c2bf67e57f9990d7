package worldtest

import (
	"testing"

	"consort/shared/userapi"
)

// TestKillWhileSweepIsCreated kills the server just before and after the command that creates a sweep. It must have
// none of the rows, or run all of them without being asked again.
func TestKillWhileSweepIsCreated(t *testing.T) {
	t.Parallel()
	for point, wantRows := range map[string]int{"coordinator-before-sweep": 0, "coordinator-after-sweep": 3} {
		d := newDev(t, point)
		u := d.userIn(t)
		once, err := userapi.New(userapi.Config{Server: u.client.Server(), RetryFor: -1})
		if err != nil {
			t.Fatal(err)
		}
		request := userapi.SubmitSweep{Name: "scan", Definition: "probe", Each: []userapi.Each{{Name: "text", Text: "a,b,c"}}}
		if _, err := once.SubmitSweep(t.Context(), request); err == nil {
			t.Fatalf("%s: the submit got an answer", point)
		}
		d.server.waitKilledAt(point)
		d.launch(t, "")

		completed := 0
		if s, err := u.client.WaitSweep(t.Context(), "scan", func(*userapi.Sweep, error) {}); err == nil {
			completed = s.Counts.Completed
		} else if !userapi.IsNotFound(err) {
			t.Fatal(err)
		}
		again, err := u.client.SubmitSweep(t.Context(), request)
		if err != nil || completed != wantRows || again.Kept != wantRows || again.New != 3-wantRows {
			t.Errorf("%s: %d rows completed, and the next submit gave %+v, %v; want %d rows", point, completed, again, err, wantRows)
		}
	}
}
