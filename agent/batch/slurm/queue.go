package slurm

import (
	"context"
	"strings"

	"consort/agent/batch"
	"consort/shared/lazyregexp"
	"consort/shared/sbatch"
)

// Queue returns the jobs of the agent's account, also those in hidden partitions. Slurm lists a job for some minutes
// after its end, by default five.
//
// The waiting tasks of an array share one line, such as 4_[0-30:3]. With --array, squeue would print a line for each,
// but up to Slurm 26.05 it then leaves out the last of evenly spaced tasks. So that option only adds details.
func (s *System) Queue(ctx context.Context) ([]batch.Status, error) {
	out, err := s.readQueue(ctx)
	if err != nil {
		return nil, err
	}
	list := parseQueue(out)
	markWaits(list, out)

	if hidesReasons(out) {
		byTask, err := s.readQueue(ctx, "--array")
		if err != nil {
			return nil, err
		}
		addReasonsOfTasks(list, byTask)
	}

	markPreempted(list, out)
	s.others.note(list, out)
	return list, nil
}

func (s *System) readQueue(ctx context.Context, options ...string) (string, error) {
	out, err := s.query(ctx, "squeue", append(options, "--me", "--all", "--states=all", "--Format="+queueFormat)...)
	if err != nil {
		return "", err
	}
	return out, checkQueue(out)
}

// queueFormat has all that the agent needs, so that one command is enough. Each job has five records, which differ in
// their numbers of fields. A mark can only follow a field, so a spare field comes first. Fields without a width are
// not cut off.
var queueFormat = func() string {
	format := "JobArrayID:"
	for _, fields := range [][]string{queueFields, detailFields, originFields, preemptFields, waitFields} {
		format += recordMark + "," + strings.Join(fields, ":"+fieldMark+",") + ":"
	}
	return format
}()

// maxArraySize is the greatest MaxArraySize that Slurm allows.
const maxArraySize = 4_000_001

// idsOfLine returns the ids of the jobs for which a line of squeue stands. It returns nil for a malformed list of tasks.
func idsOfLine(id string) (ids []string) {
	array, list, isList := strings.Cut(id, "_[")
	if !isList {
		return []string{id}
	}
	tasks, _ := sbatch.ParseArray(list, maxArraySize)
	for _, task := range tasks.Tasks {
		ids = append(ids, memberID(array, task))
	}
	return ids
}

// reasonOfSome matches the reason of a shared line if the agent must know to which of the tasks it applies. squeue joins
// different reasons by commas, but drops one that is a part of another, such as Dependency.
var reasonOfSome = lazyregexp.New(neverSatisfied + `|,JobHeld|JobHeld\w+,`)

// hidesReasons reports whether the output of squeue has such a line for an array of the agent.
func hidesReasons(out string) bool {
	details := detailsByID(out)
	for _, f := range records(out, len(queueFields)) {
		if !strings.Contains(f[0], "_[") || f[2] != "PENDING" || !reasonOfSome.MatchString(f[3]) {
			continue
		}
		more := details[f[0]]
		if strings.HasPrefix(f[1], "consort-") || more != nil && batch.NameOfCommand(more[1]) != "" {
			return true
		}
	}
	return false
}

// addReasonsOfTasks updates the waiting jobs in a list by the output of squeue --array.
func addReasonsOfTasks(list []batch.Status, out string) {
	details := parseQueue(out)
	markWaits(details, out)
	byID := map[string]batch.Status{}
	for _, task := range details {
		byID[task.ID] = task
	}

	for i, task := range list {
		if !isWaiting(task.State) {
			continue
		}
		own, isListed := byID[task.ID]
		if isListed {
			list[i] = own
		} else {
			list[i].WaitsInVain = false // a later answer shows that
		}
	}
}
