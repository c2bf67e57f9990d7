package badgerfiles

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/google/go-cmp/cmp"

	"consort/shared/testenv"
)

// transactions is how many the databases of these tests have.
const transactions = 240

// childEnv is set in the process that opens damaged databases: Badger panics in goroutines of its own.
const childEnv = "CONSORT_TEST_DAMAGE_CHILD"

// TestDamagedFiles damages each file of a database in several ways. The database is refused, or it opens with its first
// transactions, none of them missing. Badger never panics.
func TestDamagedFiles(t *testing.T) {
	testenv.Slow(t)
	if os.Getenv(childEnv) != "" {
		damageAll(t)
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestDamagedFiles$", "-test.v")
	cmd.Env = append(os.Environ(), childEnv+"=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out[max(0, len(out)-8000):])
	}
}

func damageAll(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	for name, files := range map[string]fileSet{"closed": closedDatabase(t), "crashed": crashedDatabase(t)} {
		for file, data := range files {
			for how, damage := range damages {
				for range 2 {
					changed, detail := damage(rnd, data)
					what := fmt.Sprintf("%s, %s: %s, %s", name, file, how, detail)
					fmt.Println(what) // shows the cause of a panic
					files.checkWith(t, what, file, changed)
					if how == "remove" {
						break
					}
				}
			}
		}
	}
}

// damages return damaged data, nil for a removed file, and a description.
var damages = map[string]func(*rand.Rand, []byte) ([]byte, string){
	"flip": func(r *rand.Rand, data []byte) ([]byte, string) {
		at, bit := r.IntN(len(data)), byte(1)<<r.IntN(8)
		data = bytes.Clone(data)
		data[at] ^= bit
		return data, fmt.Sprintf("bit %#x of byte %d", bit, at)
	},
	"overwrite": func(r *rand.Rand, data []byte) ([]byte, string) {
		at, n := r.IntN(len(data)), 1+r.IntN(500)
		data = bytes.Clone(data)
		for i := at; i < min(at+n, len(data)); i++ {
			data[i] = byte(r.Uint32())
		}
		return data, fmt.Sprintf("%d bytes from %d", n, at)
	},
	"zero": func(r *rand.Rand, data []byte) ([]byte, string) {
		at, n := r.IntN(len(data)), 1+r.IntN(500)
		data = bytes.Clone(data)
		clear(data[at:min(at+n, len(data))])
		return data, fmt.Sprintf("%d bytes from %d", n, at)
	},
	"cut": func(r *rand.Rand, data []byte) ([]byte, string) {
		n := r.IntN(len(data))
		return data[:n:n], fmt.Sprintf("to %d bytes", n)
	},
	"remove": func(*rand.Rand, []byte) ([]byte, string) { return nil, "" },
}

// fileSet has the files of a database, by name.
type fileSet map[string][]byte

// write puts the files into a new directory.
func (f fileSet) write(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for name, data := range f {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// checkWith replaces one file, nil removes it, and opens the database if Check accepts it.
func (f fileSet) checkWith(t *testing.T, what, file string, data []byte) {
	t.Helper()
	changed := maps.Clone(f)
	if changed[file] = data; data == nil {
		delete(changed, file)
	}
	dir := changed.write(t)
	defer os.RemoveAll(dir)
	if err := checkAll(dir); err != nil {
		if !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: refused with %v, want ErrDamaged", what, err)
		}
		return
	}
	db, err := badger.Open(testOptions(dir))
	if err != nil {
		t.Errorf("%s: accepted, but Badger cannot open it: %v", what, err)
		return
	}
	defer db.Close()

	got := readAll(t, db)
	last, _ := strconv.Atoi(got["last"])
	if d := cmp.Diff(contentAfter(last), got); d != "" {
		t.Errorf("%s: opened at transaction %d with other content (-want +got):\n%s", what, last, d)
	}
	for n := last + 1; n <= transactions; n++ {
		commit(t, db, n)
	}
	if d := cmp.Diff(contentAfter(transactions), readAll(t, db)); d != "" {
		t.Errorf("%s: opened at transaction %d; wrong content after the missing ones (-want +got):\n%s", what, last, d)
	}
}

func checkAll(dir string) error {
	tables, err := Check(dir, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	return CheckBlocks(tables)
}

func testOptions(dir string) badger.Options {
	return badger.DefaultOptions(dir).WithMemTableSize(16 << 20).WithValueLogFileSize(64 << 20).WithLogger(nil).
		WithMetricsEnabled(false)
}

// changesOf returns what transaction n sets, and the key that it deletes.
func changesOf(n int) (set map[string]string, deleted string) {
	set = map[string]string{"last": strconv.Itoa(n), fmt.Sprintf("key %d", n%50): strings.Repeat(fmt.Sprint(n), 20)}
	return set, fmt.Sprintf("key %d", (n*7+1)%50)
}

func commit(t *testing.T, db *badger.DB, n int) {
	t.Helper()
	set, deleted := changesOf(n)
	err := db.Update(func(txn *badger.Txn) error {
		err := txn.Delete([]byte(deleted))
		for k, value := range set {
			err = errors.Join(err, txn.Set([]byte(k), []byte(value)))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// contentAfter returns what the database contains after transaction n.
func contentAfter(n int) map[string]string {
	content := map[string]string{}
	for i := 1; i <= n; i++ {
		set, deleted := changesOf(i)
		delete(content, deleted)
		maps.Copy(content, set)
	}
	return content
}

func readAll(t *testing.T, db *badger.DB) map[string]string {
	t.Helper()
	content := map[string]string{}
	err := db.View(func(txn *badger.Txn) error {
		it := txn.NewIterator(badger.DefaultIteratorOptions)
		defer it.Close()
		for it.Rewind(); it.Valid(); it.Next() {
			value, err := it.Item().ValueCopy(nil)
			if err != nil {
				return err
			}
			content[string(it.Item().Key())] = string(value)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// fill writes all transactions. It closes and opens the database twice, which leaves a table each time.
func fill(t *testing.T, dir string) *badger.DB {
	t.Helper()
	var db *badger.DB
	for n := 1; n <= transactions; n++ {
		if n%80 == 1 {
			if db != nil {
				if err := db.Close(); err != nil {
					t.Fatal(err)
				}
			}
			var err error
			if db, err = badger.Open(testOptions(dir)); err != nil {
				t.Fatal(err)
			}
		}
		commit(t, db, n)
	}
	return db
}

func closedDatabase(t *testing.T) fileSet {
	dir := t.TempDir()
	if err := fill(t, dir).Close(); err != nil {
		t.Fatal(err)
	}
	return readFiles(t, dir)
}

// crashedDatabase is what kill -9 leaves: tables and two write-ahead logs.
func crashedDatabase(t *testing.T) fileSet {
	dir := t.TempDir()
	db := fill(t, dir)
	files := readFiles(t, dir)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	for name, data := range files {
		if wal, err := readWAL(data); filepath.Ext(name) == ".mem" && err == nil && wal.first != 0 {
			files.splitWAL(name)
			return files
		}
	}
	t.Fatal("there is no write-ahead log")
	return nil
}

// newestWAL is the second log of crashedDatabase.
const newestWAL = "99999.mem"

// splitWAL makes two logs of one. The second has the later transactions.
func (f fileSet) splitWAL(name string) {
	data := f[name]
	at, ends := logHeader, 0
	for ends < 60 {
		e, n := readWALEntry(data[at:])
		at += n
		if e.meta&metaEnd != 0 {
			ends++
		}
	}
	f[name] = append(bytes.Clone(data[:at]), make([]byte, 4096)...)
	f[newestWAL] = append(bytes.Clone(data[:logHeader]), data[at:]...)
}

// readFiles reads the files of a directory. Of files that Badger allocates ahead it reads the beginning.
func readFiles(t *testing.T, dir string) fileSet {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	files := fileSet{}
	for _, e := range entries {
		if e.Name() == "LOCK" {
			continue
		}
		f, err := os.Open(filepath.Join(dir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(io.LimitReader(f, 1<<20))
		f.Close()
		if err != nil {
			t.Fatal(err)
		}
		if ext := filepath.Ext(e.Name()); ext == ".mem" || ext == ".vlog" || e.Name() == "DISCARD" {
			used := len(bytes.TrimRight(data, "\x00"))
			data = data[:min(len(data), used+4096)]
		}
		files[e.Name()] = data
	}
	return files
}

// TestPowerCut writes garbage over the end of the newest write-ahead log. The transactions before it stay, and the end
// is removed, so that a later start does not find it in an older log.
func TestPowerCut(t *testing.T) {
	files := crashedDatabase(t)
	data := files[newestWAL]
	wal, err := readWAL(data)
	if err != nil || !wal.clean {
		t.Fatalf("%+v, %v", wal, err)
	}
	torn := append(bytes.Clone(data[:wal.end]), bytes.Repeat([]byte{0xff}, 3000)...)
	files.checkWith(t, "torn", newestWAL, torn)

	files[newestWAL] = torn
	dir := files.write(t)
	if err := checkAll(dir); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(filepath.Join(dir, newestWAL))
	if err != nil || info.Size() != int64(wal.end) {
		t.Errorf("%v, %v; want %d bytes", info, err, wal.end)
	}
}

// TestCrashLeftovers has files that a crash leaves and on which Badger itself would fail.
func TestCrashLeftovers(t *testing.T) {
	files := crashedDatabase(t)
	files.checkWith(t, "a long change of the manifest is cut off", "MANIFEST",
		append(bytes.Clone(files["MANIFEST"]), 0, 1, 0, 0, 1, 2, 3, 4, 'c', 'u', 't'))
	files.checkWith(t, "a file of the value log is empty", "000099.vlog", []byte{})
	files.checkWith(t, "a write-ahead log is empty", "100000.mem", []byte{})
	files.checkWith(t, "a table is half written", "000077.sst", []byte("half"))
}

// TestLostTable removes the last change of the manifest, which lists the newest table.
func TestLostTable(t *testing.T) {
	files := closedDatabase(t)
	data := files["MANIFEST"]
	end := len(manifestMagic)
	for next := end; next < len(data); next += 8 + int(binary.BigEndian.Uint32(data[next:])) {
		end = next
	}
	files["MANIFEST"] = data[:end]
	wantDamaged(t, files, "the manifest does not list this table")
}

// TestMissingWAL removes the older of two write-ahead logs: Badger would apply the newer one without it.
func TestMissingWAL(t *testing.T) {
	files := crashedDatabase(t)
	maps.DeleteFunc(files, func(name string, _ []byte) bool { return filepath.Ext(name) == ".mem" && name != newestWAL })
	wantDamaged(t, files, "which must come before this log, are missing")
}

func wantDamaged(t *testing.T, files fileSet, why string) {
	t.Helper()
	err := checkAll(files.write(t))
	if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), why) {
		t.Errorf("got %v, want ErrDamaged because %q", err, why)
	}
}

// FuzzReaders reads any bytes as each kind of file: no panic.
func FuzzReaders(f *testing.F) {
	f.Add([]byte("Bdgr"))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = readManifest(fileSet{"MANIFEST": data}.write(t))
		_, _ = readTable(data, allBlocks)
		_, _ = readWAL(data)
		_, _ = checkBlock(data, nil)
	})
}
