package sweeps

import (
	"context"
	"fmt"

	"consort/coordinator/command"
	"consort/coordinator/state"
)

// Below feature level 13, PassSweep aborts the surplus jobs of a sweep even if a site has them, and older nodes must
// get the same result from the log. So the pass waits until the sites have returned or started these jobs. Meanwhile
// ResetRows holds back the jobs that no site has. If one of them is leased at that moment, the site's poll takes the
// lease back instead of delivering it.

// surplusBelowLevel13 returns rows that can be held back now, and whether a pass could abort a code that has started.
func (s *Service) surplusBelowLevel13(r *state.Sweep) (rows []*command.ResetRows_Row, passMustWait bool, err error) {
	if s.cfg.State.Level() >= command.LevelFourthRelease || !r.HasSurplus() {
		return nil, false, nil
	}
	o, err := s.outline(r.Id)
	if err != nil {
		return nil, false, err
	}
	atSites, others, err := s.rowsAwaitingStart(o)
	if err != nil {
		return nil, false, err
	}

	surplus := min(int(max(0, -o.Record.Room())), len(others), state.MaxResetRows)
	for _, i := range others[len(others)-surplus:] {
		rows = append(rows, &command.ResetRows_Row{Index: uint32(i), Job: o.stored[i].Job})
	}
	return rows, len(atSites) > 0, nil
}

// holdBackBelowLevel13 takes surplus jobs that no site has out of their rows.
func (s *Service) holdBackBelowLevel13(ctx context.Context, r *state.Sweep) (passMustWait bool, err error) {
	rows, passMustWait, err := s.surplusBelowLevel13(r)
	if err != nil || len(rows) == 0 {
		return passMustWait, err
	}
	_, err = s.do(ctx, &command.ResetRows{Id: r.Id, Revision: r.Revision, Rows: rows})
	return passMustWait, err
}

// checkPassBelowLevel13 refuses a change that would not reach the jobs of a sweep, because its pass has to wait.
func (s *Service) checkPassBelowLevel13(r *state.Sweep, change *command.ChangeSweep) error {
	if change.Share == nil && change.DestructionUs == nil {
		return nil
	}
	_, passMustWait, err := s.surplusBelowLevel13(r)
	if err != nil || !passMustWait {
		return err
	}
	return fmt.Errorf("%w: the sweep is waiting for sites to give rows back; try again later, resume the sweep, "+
		"or ask an operator to run: consort cluster upgrade", command.ErrInvalid)
}
