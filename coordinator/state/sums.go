package state

import (
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"
)

// Dimension is something by which use is summed, besides the month.
type Dimension int

// The dimensions.
const (
	OfUser Dimension = iota
	OfGroup
	OfCode
	OfSite
	dimensions
)

// Names has a name for each Dimension. In a filter, an empty name matches all.
type Names [dimensions]string

// AnonymousUser is the user of anonymous jobs in the sums. No account can have this name.
const AnonymousUser = "anonymous"

// Matches reports whether the filter selects some names.
func (filter Names) Matches(names Names) bool {
	for d, name := range filter {
		if name != "" && name != names[d] {
			return false
		}
	}
	return true
}

// sumTable has the whole use, summed by some dimensions. Its keys have their names in this order.
type sumTable struct {
	id byte
	by []Dimension
}

var (
	sumsOfGroups       = sumTable{'a', []Dimension{OfGroup}}
	sumsOfGroupsAtSite = sumTable{'e', []Dimension{OfGroup, OfSite}}

	// sumTables are all tables, those with few records first. A usual question reads little more than it returns.
	sumTables = []sumTable{
		sumsOfGroups,
		{'b', []Dimension{OfSite}},
		{'c', []Dimension{OfUser, OfGroup}},
		{'d', []Dimension{OfGroup, OfCode}},
		sumsOfGroupsAtSite,
		{'f', []Dimension{OfUser, OfGroup, OfCode}},
		{'g', []Dimension{OfUser, OfGroup, OfCode, OfSite}},
		{'h', []Dimension{OfSite, OfUser, OfGroup, OfCode}},
	}
)

func (table sumTable) prefix() key { return append(newKey(tagSums), table.id) }

// key returns the key of a record. For a filter, it is the prefix of the records that can match.
func (table sumTable) key(year int32, names Names) key {
	k := table.prefix().u32(uint32(year))
	for _, d := range table.by[:table.leading(names)] {
		k = k.text(names[d])
	}
	return k
}

// leading returns how many of the first dimensions of the table have a name.
func (table sumTable) leading(names Names) (n int) {
	for n < len(table.by) && names[table.by[n]] != "" {
		n++
	}
	return n
}

// newYear returns a record without use.
func (table sumTable) newYear(year int32, all Names) *YearOfUse {
	var n Names
	for _, d := range table.by {
		n[d] = all[d]
	}
	return &YearOfUse{User: n[OfUser], Group: n[OfGroup], Code: n[OfCode], Site: n[OfSite], Year: year}
}

// The lengths of a month in YearOfUse.Months and in YearOfUse.Outcomes.
const (
	monthSize   = 1 + SumFailures
	outcomeSize = 1 + sumNumbers - SumFailures
)

// add adds use to a month.
func (y *YearOfUse) add(month Month, u *Sum) {
	y.Months = addToMonth(y.Months, month, u[:SumFailures])
	y.Outcomes = addToMonth(y.Outcomes, month, u[SumFailures:])
}

// addToMonth adds numbers to a month of a list of YearOfUse. A month in which all are 0 is removed.
func addToMonth(list []int64, month Month, numbers []int64) []int64 {
	i, size, number := 0, 1+len(numbers), int64(month%12)
	for i < len(list) && list[i] < number {
		i += size
	}
	if i == len(list) || list[i] != number {
		list = slices.Insert(list, i, make([]int64, size)...)
		list[i] = number
	}

	isEmpty := true
	for k, n := range numbers {
		list[i+1+k] += n
		isEmpty = isEmpty && list[i+1+k] == 0
	}
	if isEmpty {
		return slices.Delete(list, i, i+size)
	}
	return list
}

// between returns the months with use from one month on, and before another one. A Sum is valid until the next one.
func (y *YearOfUse) between(after, before Month) iter.Seq2[Month, *Sum] {
	var sum Sum
	return func(yield func(Month, *Sum) bool) {
		outcomes := y.Outcomes // only months with attempts have some
		for i := 0; i+monthSize <= len(y.Months); i += monthSize {
			sum = Sum{}
			copy(sum[:SumFailures], y.Months[i+1:])
			if len(outcomes) >= outcomeSize && outcomes[0] == y.Months[i] {
				copy(sum[SumFailures:], outcomes[1:])
				outcomes = outcomes[outcomeSize:]
			}

			month := Month(y.Year*12) + Month(y.Months[i])
			if month >= after && month < before && !yield(month, &sum) {
				return
			}
		}
	}
}

// SumQuery selects sums.
type SumQuery struct {
	Only          Names
	By            []Dimension // whose names are needed, besides those of Only
	After, Before Month       // the first month, and the month after the last
}

// table returns the table in which the query has to read least.
func (q *SumQuery) table() (best sumTable) {
	for _, table := range sumTables {
		hasAll := true
		for d := range dimensions {
			hasAll = hasAll && (slices.Contains(table.by, d) || q.Only[d] == "" && !slices.Contains(q.By, d))
		}
		if hasAll && (best.by == nil || table.leading(q.Only) > best.leading(q.Only)) {
			best = table
		}
	}
	return best
}

// Sums calls visit with all the use that a query selects, in parts. Several parts can have the same names in the
// dimensions of the query; other names may be empty.
func (v *View) Sums(q SumQuery, visit func(Names, iter.Seq2[Month, *Sum])) error {
	table := q.table()
	year, last := EndOfTime.year(), min(q.Before-1, MonthOf(time.UnixMicro(v.meta.LastTimeUs))).year()
	y := new(YearOfUse)
	read := func(item *badger.Item) error {
		*y = YearOfUse{Months: y.Months[:0], Outcomes: y.Outcomes[:0]} // the largest parts are allocated once
		merge := proto.UnmarshalOptions{Merge: true}
		if err := item.Value(func(data []byte) error { return merge.Unmarshal(data, y) }); err != nil {
			return corruptRecord(item.Key(), err)
		}
		return nil
	}

	err := v.forEach(table.prefix(), table.key(q.After.year(), Names{}), func(item *badger.Item) (bool, error) {
		err := read(item)
		year = y.Year // the first one with use
		return false, err
	})
	months := y.between(q.After, q.Before)
	for ; err == nil && year <= last; year++ {
		err = v.forEach(table.key(year, q.Only), nil, func(item *badger.Item) (bool, error) {
			err := read(item)
			if names := (Names{y.User, y.Group, y.Code, y.Site}); err == nil && q.Only.Matches(names) {
				visit(names, months)
			}
			return true, err
		})
	}
	return err
}

// HasUncountedUse reports whether the sums still lack jobs from before command.LevelSecondRelease.
func (v *View) HasUncountedUse() (bool, error) {
	_, err := readOne(v, keyUncounted(), new(UncountedUse))
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

func keyUncounted() key { return newKey(tagUncounted) }
