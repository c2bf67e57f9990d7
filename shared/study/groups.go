package study

import (
	"fmt"

	"consort/shared/userapi"
)

// maxGroups limits the groups of one job. Without it, a job could need a group for each of its files.
const maxGroups = 32

// Grouper divides the files that the jobs of a step have read into groups. Files that are always read together end in
// one group, so that the records grow with the rows plus the files, and not with their product. The zero value is ready.
type Grouper[File comparable] struct {
	latest map[File]int // the last group that has each file
	sizes  []int
}

// Add takes the files of one job, and returns the numbers of its groups. It calls define for each new group, in the order
// of their numbers.
func (g *Grouper[File]) Add(files []File, define func(places []int)) (numbers []int) {
	const none = -1
	if g.latest == nil {
		g.latest = map[File]int{}
	}

	places := map[int][]int{}
	all := make([]int, len(files))
	for i, f := range files {
		number, isKnown := g.latest[f]
		if !isKnown {
			number = none
		}
		if places[number] == nil {
			numbers = append(numbers, number)
		}
		places[number] = append(places[number], i)
		all[i] = i
	}
	if len(numbers) > maxGroups {
		numbers = []int{none}
		places[none] = all
	}

	for n, number := range numbers {
		if number != none && len(places[number]) == g.sizes[number] {
			continue
		}
		define(places[number])
		numbers[n] = len(g.sizes)
		g.sizes = append(g.sizes, len(places[number]))
		for _, i := range places[number] {
			g.latest[files[i]] = numbers[n]
		}
	}
	return numbers
}

// WrittenGroups has the numbers of the groups that the earlier lines of a step have.
type WrittenGroups map[*userapi.FileGroup]int

// Next returns a group as the next line has it.
func (w WrittenGroups) Next(g *userapi.FileGroup) *userapi.FileGroup {
	if number, isWritten := w[g]; isWritten {
		return &userapi.FileGroup{Number: number}
	}
	number := len(w)
	w[g] = number
	return &userapi.FileGroup{Number: number, Files: g.Files}
}

// ReadGroups is the reverse of WrittenGroups.
type ReadGroups []*userapi.FileGroup

// Complete gives the next job of a step the files of all its groups. Jobs with the same group get the same pointer.
func (r *ReadGroups) Complete(j *userapi.JobRecord) error {
	groups := j.FileGroups()
	if len(groups) > maxGroups {
		return fmt.Errorf("the job has more than %d groups of files", maxGroups)
	}

	for i, g := range groups {
		switch {
		case g == nil || g.Number < 0 || g.Number > len(*r):
			return fmt.Errorf("group %d of the job's files is not defined", i+1)
		case g.Number == len(*r):
			*r = append(*r, g)
		case g.Files != nil:
			return fmt.Errorf("group %d of the job's files is defined twice", i+1)
		default:
			groups[i] = (*r)[g.Number]
		}
	}
	return nil
}
