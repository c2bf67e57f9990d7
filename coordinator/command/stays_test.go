package command

import (
	"testing"
)

func TestStaysNeedTheirLevel(t *testing.T) {
	for _, c := range []*Command{
		New("", &ChangeStay{}),
		New("", &StageManifest{Files: []*File{{Stayed: true}}}),
		New("", &Commit{Manifest: &Manifest{Outputs: []*Output{{Stay: &Stay{}}}}}),
	} {
		if got := c.NeededLevel(); got != LevelData {
			t.Errorf("%v needs level %d, want %d", c, got, LevelData)
		}
	}
}
