package personal

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
	"consort/shared/shellword"
)

var forCron = lazyregexp.New(`(?m)^s?cron(tab)?$`)

// cronPlace returns the QoS or the partition that the centre has for scrontab. Both can be empty.
func cronPlace(ctx context.Context) Place {
	if names, _ := program.Output(ctx, "", "sacctmgr", "-nP", "show", "qos", "format=name"); forCron.MatchString(names) {
		return Place{QOS: forCron.FindString(names)}
	}
	names, _ := program.Output(ctx, "", "sinfo", "--all", "--noheader", "--format=%R")
	return Place{Partition: forCron.FindString(names)}
}

// placeOfEntry returns where the entry runs: in the centre's place for scrontab, or else like the site's jobs.
func (s *setup) placeOfEntry(ctx context.Context) Place {
	p := cronPlace(ctx)
	if p == (Place{}) {
		return s.Place
	}
	p.Account = s.Account

	features, _ := program.Output(ctx, "", "sinfo", "--all", "--noheader", "--format=%f")
	p.Constraint = forCron.FindString(strings.ReplaceAll(features, ",", "\n"))
	if p.Partition == "" { // the nodes of a partition for scrontab may lack the site's features
		p.Constraint = cmp.Or(p.Constraint, s.Constraint)
	}
	return p
}

// timeLimits returns the limits of the association, the QoS and the partition, as Slurm prints them.
func (p *Place) timeLimits(ctx context.Context) []string {
	limits := associations(ctx, "maxwall", "account="+p.Account)
	limits = append(limits, words(ctx, "sacctmgr", "-nP", "show", "qos", "name="+cmp.Or(p.QOS, "normal"), "format=maxwall")...)
	for _, line := range words(ctx, "sinfo", "--all", "--noheader", "--format=%P|%l") {
		name, limit, _ := strings.Cut(line, "|")
		name, isDefault := strings.CutSuffix(name, "*")
		if slices.Contains(strings.Split(p.Partition, ","), name) || p.Partition == "" && isDefault {
			limits = append(limits, limit)
		}
	}
	return limits
}

var belowOneDay = lazyregexp.New(`^(\d?\d:)?\d?\d:\d\d$`)

// shortestTime returns the shortest of some time limits, and at most one day.
func shortestTime(limits []string) string {
	const zero = "00:00:00"
	shortest := "24:00:00"
	for _, limit := range limits {
		if belowOneDay.MatchString(limit) {
			shortest = min(shortest, zero[:len(zero)-len(limit)]+limit)
		}
	}
	return shortest
}

// cronEntry starts a job that ends at once if the agent runs, and else is the agent until its time is over.
func (s *setup) cronEntry(ctx context.Context) (text string) {
	p := s.placeOfEntry(ctx)
	for _, option := range []string{
		"--job-name=agent-of-" + s.Site, "--output=/dev/null", "--time=" + shortestTime(p.timeLimits(ctx)),
		"--account=" + p.Account, "--partition=" + p.Partition, "--qos=" + p.QOS, constraintOption + p.Constraint,
	} {
		if !strings.HasSuffix(option, "=") {
			text += "#SCRON " + option + "\n"
		}
	}
	return text + "*/15 * * * * " +
		shellword.Join([]string{"exec", "env", "SHELL=" + os.Getenv("SHELL"), s.program(), "personal", "run"}) + "\n"
}

// suitsCron reports whether the centre has a place for scrontab, and the user has no entries that a change would restart.
func suitsCron(ctx context.Context) bool {
	table, err := readTable(ctx)
	return err == nil && !cronJob.MatchString(table) && cronPlace(ctx) != Place{}
}

func readTable(ctx context.Context) (string, error) {
	table, err := program.Output(ctx, "", "scrontab", "-l")
	if strings.HasPrefix(table, "no crontab for") {
		return "", nil
	}
	return table + "\n", err
}

var cronJob = lazyregexp.New(`(?m)^\s*[\d*@]`)

// changeTable replaces the site's entry. It leaves an unchanged table alone, because Slurm submits all entries anew.
func (f Folder) changeTable(ctx context.Context, out io.Writer, entry string) error {
	before, err := readTable(ctx)
	if table := withBlock(before, f.name(), entry); err == nil && strings.TrimSpace(table) == "" && before != "" {
		_, err = program.Output(ctx, "", "scrontab", "-r")
	} else if err == nil && table != before {
		if cronJob.MatchString(withBlock(before, f.name(), "")) {
			fmt.Fprintln(out, "Warning: Slurm resubmits all entries of your scrontab, so an entry that is running "+
				"now may start a second time.")
		}
		_, err = program.Output(ctx, table, "scrontab", "-")
	}
	return err
}

const cronDisabled = "scancel has disabled the scrontab entry that restarts the agent"

// isCronDisabled reports whether Slurm has commented out the site's entry, as it does when the entry's job is cancelled.
func (f Folder) isCronDisabled(ctx context.Context) bool {
	if f.setting(restartFile) != byScrontab {
		return false
	}
	table, _ := readTable(ctx) // without an answer, nothing is known
	const mark = "#DISABLED:"
	return strings.Count(table, mark) > strings.Count(withBlock(table, f.name(), ""), mark)
}

// cronWatch remembers the state of the entry, so that the rows of a sweep do not each ask Slurm.
type cronWatch struct {
	folder Folder

	mu         sync.Mutex
	wasEnabled time.Time
}

// problem is agent.Config.RestartProblem.
func (w *cronWatch) problem(ctx context.Context, maxAge time.Duration) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.wasEnabled) < maxAge {
		return ""
	}

	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if w.folder.isCronDisabled(ctx) {
		return cronDisabled
	}
	w.wasEnabled = time.Now()
	return ""
}
