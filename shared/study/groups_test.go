package study

import (
	"slices"
	"testing"
)

func TestGroupsStayLinear(t *testing.T) {
	const rows, common = 400, 200
	from := func(first int) (files []int) {
		for i := range common {
			files = append(files, first+i)
		}
		return files
	}

	for name, filesOf := range map[string]func(row int) []int{
		"the same files":       func(int) []int { return from(0) },
		"and one of their own": func(row int) []int { return append(from(0), common+row) },
		"two sets in turn":     func(row int) []int { return from(row % 2 * common / 2) },
		"one each, then all": func(row int) []int {
			if row < common {
				return []int{row}
			}
			return from(0)
		},
	} {
		var grouper Grouper[int]
		var groups [][]int
		entries := 0
		for row := range rows {
			want := filesOf(row)
			numbers := grouper.Add(want, func(places []int) {
				var files []int
				for _, i := range places {
					files = append(files, want[i])
				}
				groups = append(groups, files)
				entries += len(files)
			})

			var got []int
			for _, number := range numbers {
				got = append(got, groups[number]...)
				entries++
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Fatalf("%s: the groups of row %d have %v, want %v", name, row, got, want)
			}
		}
		if most := 3 * (rows + common); entries > most {
			t.Errorf("%s: got %d entries, want at most %d", name, entries, most)
		}
	}
}
