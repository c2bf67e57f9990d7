package cli

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"consort/shared/config"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// currentUse returns nil if the job is not running, or if its site has no quick answer.
func currentUse(ctx context.Context, c *userapi.Client, j *userapi.Job) *userapi.RunningUse {
	if uws.Phase(j.Phase) != uws.Executing {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	use, err := c.RunningUse(ctx, j.ID)
	if err != nil {
		return nil
	}
	return use
}

// resourceRows compares what a job asked for with what its last attempt used. A value that the batch system did not
// measure is empty.
func resourceRows(j *userapi.Job, now *userapi.RunningUse) [][]string {
	asked := j.Resources
	used := lastAttempt(j)

	limit := "no limit"
	if j.RunLimitSeconds > 0 {
		limit = secondsText(float64(j.RunLimitSeconds))
	} else if j.LeftToSlurm {
		limit = "chosen by Slurm"
	}
	wallTime := secondsText(used.EarlierSeconds + used.WallSeconds)
	if j.MaxParts > 0 {
		limit += " per part"
	}
	if j.MaxParts > 0 && used.EarlierSeconds > 0 {
		wallTime += " in all parts"
	}
	memory := config.Size(asked.MemoryBytes).Text()
	if asked.Nodes > 1 {
		memory += " per node"
	}
	if j.RaisedMemoryBytes > 0 {
		memory += ", raised to " + sizeText(j.RaisedMemoryBytes)
	}
	usedCores := coresText(&used)
	usedMemory := usedMemoryText(&used)
	if now != nil {
		usedCores = now.CoresText()
		usedMemory = now.MemoryText()
	}
	rows := [][]string{
		{"wall time", limit, wallTime},
		{"cores", strconv.Itoa(asked.Tasks * asked.Cores), usedCores},
		{"memory", memory, usedMemory},
		{"nodes", strconv.Itoa(asked.Nodes), used.Node},
	}
	if j.LeftToSlurm { // the amounts are an estimate
		for _, row := range rows[1:] {
			row[1] = "as under sbatch"
		}
		return rows
	}
	if asked.Tasks > 1 {
		rows = append(rows, []string{"tasks", strconv.Itoa(asked.Tasks), ""})
	}
	if asked.GPUs > 0 {
		rows = append(rows, []string{"GPUs", strconv.Itoa(asked.Tasks * asked.GPUs), ""})
	}
	return rows
}

// memoryRows lists the memory of each attempt, if the memory of the job was raised.
func memoryRows(j *userapi.Job) (rows [][]string) {
	if j.RaisedMemoryBytes == 0 {
		return nil
	}
	for _, t := range j.Attempts {
		rows = append(rows, []string{strconv.FormatUint(t.Epoch, 10), sizeText(t.MemoryBytes), usedMemoryText(&t)})
	}
	return rows
}

// usedMemoryText says what it counts, unless that is all that was asked for.
func usedMemoryText(t *userapi.Attempt) string {
	if t.NodeMemoryBytes == 0 && t.MaxRSSBytes > 0 {
		return sizeText(t.MaxRSSBytes) + " (largest process or task)"
	}
	return sizeText(t.NodeMemoryBytes)
}

// moreMemoryText is empty if the code decides.
func moreMemoryText(chosen *bool) string {
	switch {
	case chosen == nil:
		return ""
	case *chosen:
		return "if needed"
	}
	return "never"
}

// coresText returns how many cores an attempt kept busy on average, with its CPU time.
func coresText(t *userapi.Attempt) string {
	if t.CPUSeconds <= 0 || t.WallSeconds <= 0 {
		return ""
	}
	return fmt.Sprintf("%.1f (CPU time %s)", t.CPUSeconds/t.WallSeconds, secondsText(t.CPUSeconds))
}

// secondsText formats a duration, such as "0.12 s" or "2 h 30 m". It is empty for 0, which means unknown.
func secondsText(seconds float64) string {
	switch {
	case seconds <= 0:
		return ""
	case seconds < 10:
		return fmt.Sprintf("%.2g s", seconds)
	}
	return config.Duration(time.Duration(seconds+0.5) * time.Second).Text()
}

func sizeText(bytes int64) string {
	if bytes == 0 {
		return ""
	}
	return config.Size(bytes).Text()
}
