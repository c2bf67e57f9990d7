package state

import "errors"

// Returns describes the latest attempts of a job that were all given back before their code started.
type Returns struct {
	Count uint64 // of such attempts in a row
	Moves int    // those of them that another site could start
}

// ReturnsBefore returns the attempts that were given back directly before the attempt with an epoch.
func (v *View) ReturnsBefore(job string, epoch uint64) (Returns, error) {
	var found Returns
	for ; epoch > 1; epoch-- {
		a, err := v.Attempt(job, epoch-1)
		if errors.Is(err, ErrNotFound) { // it began after the backup from which the state was restored
			break
		}
		if err != nil {
			return Returns{}, err
		}
		if a.State != AttemptReturned {
			break
		}

		found.Count++
		if a.Moved {
			found.Moves++
		}
	}
	return found, nil
}
