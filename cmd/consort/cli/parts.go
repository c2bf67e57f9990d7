package cli

import (
	"cmp"
	"fmt"
	"strconv"

	"consort/shared/config"
	"consort/shared/userapi"
)

var partHeading = []string{"PART", "ATTEMPT", "SITE", "FROM", "RAN", "CHECKPOINT", "END"}

// partRows lists the parts of a job with checkpoints. It has none until an attempt was stopped.
func partRows(attempts []userapi.Attempt) (rows [][]string) {
	for _, t := range attempts {
		if t.Part == 0 {
			continue
		}
		from, saved := "the start", ""
		if t.Continues > 0 {
			from = fmt.Sprint("attempt ", t.Continues)
		}
		if t.Checkpoint != nil {
			saved = config.Size(t.Checkpoint.Size).Text()
		}
		rows = append(rows, []string{strconv.Itoa(t.Part), strconv.FormatUint(t.Epoch, 10), t.Site, from,
			secondsText(t.WallSeconds), saved, cmp.Or(t.Stopped, t.State)})
	}
	return rows
}
