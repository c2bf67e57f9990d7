package busy

import (
	"testing"
	"time"
)

func TestMovesShortenWaits(t *testing.T) {
	without := Run(WithoutMoves, 12*time.Hour, 1)
	with := Run(WithMoves, 12*time.Hour, 1)

	if with.Jobs != without.Jobs || without.MovesPerJob != 0 {
		t.Fatalf("got %+v with moves and %+v without, want the same jobs, and moves in only one run", with, without)
	}
	if with.WaitMean >= without.WaitMean {
		t.Errorf("the mean wait is %.0f s with moves, want less than the %.0f s without", with.WaitMean, without.WaitMean)
	}
	if with.MovesPerJob > 1 || with.Delayed > with.MovesPerJob/2 {
		t.Errorf("got %+v, want at most one move per job, and that most moves help", with)
	}
}
