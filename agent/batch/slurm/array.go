package slurm

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"consort/agent/batch"
)

// IndexVariable implements batch.ArraySubmitter.
func (s *System) IndexVariable() string { return "SLURM_ARRAY_TASK_ID" }

// SubmitArray submits a job array. The id of a member is that of the array with the index, such as 17_3. Slurm gives it
// a number of its own only when it starts.
func (s *System) SubmitArray(ctx context.Context, spec batch.Spec, size int) ([]string, error) {
	text := comment(fmt.Sprintf("Consort job %s and %d more", spec.Job, size-1), spec.Owner)
	id, err := s.sbatch(ctx, spec, fmt.Sprintf("--array=1-%d", size), "--comment="+text)
	if err != nil {
		return nil, err
	}
	ids := make([]string, size)
	for i := range ids {
		ids[i] = memberID(id, i+1)
	}
	return ids, nil
}

func memberID(array string, index int) string { return array + "_" + strconv.Itoa(index) }

// indexOf returns the index in the id of a member, or 0 for another job.
func indexOf(id string) int {
	_, text, _ := strings.Cut(id, "_")
	index, _ := strconv.Atoi(text)
	return max(0, index)
}

// selectMember returns the id of the member with an index, if an id of sacct includes it. sacct has one line for
// members that have not started, such as 17_[1-3,7%2]. The index 0 selects a job that is in no array.
func selectMember(id string, index int) (selected string, found bool) {
	array, list, isArray := strings.Cut(id, "_")
	if !isArray {
		return id, index == 0
	}
	if index > 0 && listHas(list, index) {
		return memberID(array, index), true
	}
	return "", false
}

// listHas reports whether a list such as [1-3,7%2] has an index.
func listHas(list string, index int) bool {
	list, _, _ = strings.Cut(strings.Trim(list, "[]"), "%")
	for part := range strings.SplitSeq(list, ",") {
		first, last, step := 0, 0, 1
		n, _ := fmt.Sscanf(part, "%d-%d:%d", &first, &last, &step) // only the first number is always there
		if n > 0 && first <= index && index <= max(first, last) && (index-first)%max(1, step) == 0 {
			return true
		}
	}
	return false
}
