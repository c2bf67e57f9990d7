package scan

import (
	"fmt"
	"slices"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"pgregory.net/rapid"
)

// database has numbered keys below a prefix.
type database struct {
	*badger.DB
	t       *testing.T
	tracker Tracker
	prefix  string
}

func open(t *testing.T) *database {
	db, err := badger.Open(badger.DefaultOptions("").WithInMemory(true).WithLogger(nil).WithDetectConflicts(false))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return &database{DB: db, t: t}
}

func (db *database) key(n int) string { return fmt.Sprintf("%s%05d", db.prefix, n) }

// change sets or deletes n keys, and returns a transaction that sees the result.
func (db *database) change(set bool, first, n int) *Txn {
	var written []string
	err := db.Update(func(txn *badger.Txn) (err error) {
		for i := first; i < first+n && err == nil; i++ {
			if set {
				written, err = append(written, db.key(i)), txn.Set([]byte(db.key(i)), nil)
			} else {
				err = txn.Delete([]byte(db.key(i)))
			}
		}
		return err
	})
	if err != nil {
		db.t.Fatal(err)
	}
	txn := db.tracker.Begin(db.DB, written)
	db.t.Cleanup(txn.Discard)
	return txn
}

func read(txn *Txn, prefix, start string) (keys []string, steps int) {
	it := txn.Scan([]byte(prefix))
	defer it.Close()
	for it.Seek([]byte(start)); it.Valid(); it.Next() {
		keys = append(keys, string(it.Item().Key()))
	}
	return keys, it.steps
}

func readWithBadger(txn *Txn, prefix, start string) (keys []string) {
	it := txn.NewIterator(badger.IteratorOptions{Prefix: []byte(prefix)})
	defer it.Close()
	for it.Seek([]byte(start)); it.Valid(); it.Next() {
		keys = append(keys, string(it.Item().Key()))
	}
	return keys
}

// TestSameKeysAsBadger writes and deletes keys, and reads them in old and new transactions in any order.
func TestSameKeysAsBadger(t *testing.T) {
	db, run := open(t), 0
	rapid.Check(t, func(t *rapid.T) {
		run++
		db.prefix = fmt.Sprint(run, "/")
		txns, number := []*Txn{db.change(false, 0, 300)}, rapid.IntRange(0, 300)
		t.Repeat(map[string]func(*rapid.T){
			"set": func(t *rapid.T) {
				txns = append(txns, db.change(true, number.Draw(t, "first"), rapid.IntRange(1, 3).Draw(t, "n")))
			},
			"delete": func(t *rapid.T) { txns = append(txns, db.change(false, number.Draw(t, "first"), number.Draw(t, "n"))) },
			"read": func(t *rapid.T) {
				txn, start := txns[len(txns)-rapid.IntRange(1, len(txns)).Draw(t, "age")], db.key(number.Draw(t, "start"))
				prefix := start[:len(start)-rapid.IntRange(2, 5).Draw(t, "digits")]
				got, _ := read(txn, prefix, start)
				if want := readWithBadger(txn, prefix, start); !slices.Equal(got, want) {
					t.Fatalf("got %q, want %q", got, want)
				}
			},
		})
	})
}

// TestDeletedKeysAreReadOnce uses the keys as a queue, after 20,000 were deleted.
func TestDeletedKeysAreReadOnce(t *testing.T) {
	const deleted = 20_000
	db := open(t)
	if _, steps := read(db.change(false, 0, deleted), "", ""); steps < deleted {
		t.Fatalf("the first scan took only %d steps", steps)
	}
	for i := range 500 {
		n := []int{deleted + i, i * 37}[i%2] // at the end, and among the deleted ones
		keys, steps := read(db.change(true, n, 1), "", "")
		if !slices.Equal(keys, []string{db.key(n)}) || steps > 4*minGapSteps {
			t.Fatalf("round %d: %q in %d steps", i, keys, steps)
		}
		db.change(false, n, 1)
	}
}

// TestGapOfOldTransaction: a gap does not hide a key that was written before it was found, however long ago.
func TestGapOfOldTransaction(t *testing.T) {
	for _, meanwhile := range []int{1, 2 * recentKeys} {
		db := open(t)
		old := db.change(false, 0, 1000)
		db.change(true, 500, 1)
		db.change(true, 1000, meanwhile)
		read(old, "00", "")
		if keys, _ := read(db.change(true, 1000, 1), "00", ""); !slices.Equal(keys, []string{"00500"}) {
			t.Errorf("after %d other keys: %q", meanwhile, keys)
		}
	}
}

func TestNumberOfGapsIsLimited(t *testing.T) {
	var added, split = gaps{}, gaps{{"0", "9"}}
	for i := range maxGaps + 10 {
		key := fmt.Sprintf("%05d", i)
		added, split = added.with(gap{key, after(key)}), split.without([]string{key})
		if max(len(added), len(split)) > maxGaps {
			t.Fatalf("%d and %d gaps", len(added), len(split))
		}
	}
}
