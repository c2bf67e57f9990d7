package definition

import "testing"

func TestLevelOfVariables(t *testing.T) {
	for name, want := range map[string]int{"USER": LevelFirstRelease, "TMPDIR": LevelSecondRelease, "TZ": LevelSecondRelease} {
		d := &Definition{Format: 1, Run: Run{Environment: map[string]string{name: ""}}}
		if got := d.Level(); got != want {
			t.Errorf("a definition that sets %s has level %d, want %d", name, got, want)
		}
	}
}
