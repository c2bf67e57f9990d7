package jobs

import (
	"strings"

	"consort/coordinator/state"
	"consort/shared/userapi"
)

// MoveOf returns the move with which the attempt at an index has ended, or nil.
func MoveOf(attempts []*state.Attempt, index int) *userapi.Move {
	a := attempts[index]
	if !a.Moved {
		return nil
	}

	move := &userapi.Move{Reason: strings.TrimPrefix(a.Message, "site "+a.Site+": ")}
	if index+1 < len(attempts) {
		move.To = attempts[index+1].Site
	}
	return move
}
