package state

import (
	"bufio"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/state/badgerfiles"
	"consort/shared/ids"
)

// dumped are the records that Dump prints, by the tag of their keys. Indexes follow from them.
var dumped = map[byte]proto.Message{
	tagMeta: (*Meta)(nil), tagRaft: (*RaftConfiguration)(nil), tagJob: (*Job)(nil), tagSpec: (*Spec)(nil),
	tagAttempt: (*Attempt)(nil), tagResults: (*Results)(nil), tagPart: (*ManifestPart)(nil), tagRequest: (*Request)(nil),
	tagDefinition: (*Definition)(nil), tagSite: (*Site)(nil), tagContent: (*Content)(nil),
	tagAnnouncement: (*command.Announcement)(nil), tagSiteDay: (*SiteDay)(nil), tagSiteTest: (*SiteTest)(nil),
	tagUser: (*User)(nil), tagGroup: (*Group)(nil), tagToken: (*Token)(nil), tagAccess: (*Access)(nil),
	tagUsage: (*Usage)(nil), tagAudit: (*AuditEntry)(nil), tagNodes: (*Nodes)(nil),
	tagFragment: (*FragmentRecord)(nil), tagOccurrence: (*OccurrenceRecord)(nil), tagRetraction: (*Retraction)(nil),
	tagUpload: (*Upload)(nil), tagScript: (*Definition)(nil),

	tagName: (*DefinitionName)(nil), tagMigration: (*Migration)(nil), tagBackup: (*LastBackup)(nil),
	tagSums: (*YearOfUse)(nil), tagUncounted: (*UncountedUse)(nil),
	tagFormerJob: (*FormerJob)(nil), tagFormerFile: (*FormerFile)(nil), tagPublic: (*PublicResult)(nil),
}

// dumpedOfSweeps is dumped for the kinds of tagSweep.
var dumpedOfSweeps = map[byte]proto.Message{sweepRecord: (*Sweep)(nil), sweepRow: (*SweepRow)(nil)}

// dumpLine is one line of a dump.
type dumpLine struct {
	Type   string          `json:"type"`
	Job    string          `json:"job,omitempty"`    // if the key begins with a job id
	Sweep  string          `json:"sweep,omitempty"`  // of a sweep or a row: its id
	SHA256 string          `json:"sha256,omitempty"` // if the key begins with that of a file
	Record json.RawMessage `json:"record"`
}

// Dump writes the records of the state in dir as JSON lines, until ctx ends. No process may use the state. Dump reads
// a copy, so that nothing changes. The copy is in os.TempDir, and its files are deleted when they are checked:
// nothing remains of it, even if the program is killed while it writes.
func Dump(ctx context.Context, dir string, w io.Writer) error {
	name, err := readCurrent(dir)
	if err != nil {
		return fmt.Errorf("read the state in %s: %w", dir, err)
	}
	temp, err := os.MkdirTemp("", "consort-dump-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	if err := badgerfiles.Copy(ctx, filepath.Join(dir, name), filepath.Join(temp, name)); err != nil {
		return fmt.Errorf("copy the state to %s: %w", temp, err)
	}
	db, err := openRecovered(ctx, temp, name)
	if err != nil {
		return err
	}
	err = errors.Join(os.RemoveAll(temp), db.View(func(txn *badger.Txn) error { return dumpRecords(ctx, txn, w) }))
	_ = db.Close() // its files are gone
	return err
}

// openRecovered checks a database, and opens it for reading. After a kill, Badger writes a table in the background, and
// tries that without end if its folder is gone. So the database is closed once, which waits for this table.
func openRecovered(ctx context.Context, dir, name string) (*badger.DB, error) {
	db, err := openDatabase(Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)}, name, false)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(db.check.wait(ctx), db.Close()); err != nil {
		return nil, err
	}
	return badger.Open(badgerOptions(filepath.Join(dir, name), nil).WithReadOnly(true))
}

func dumpRecords(ctx context.Context, txn *badger.Txn, w io.Writer) error {
	if _, err := readMeta(txn); err != nil {
		return err
	}
	out := bufio.NewWriter(w)
	lines := json.NewEncoder(out)
	it := txn.NewIterator(badger.DefaultIteratorOptions)
	defer it.Close()
	for it.Rewind(); it.Valid() && ctx.Err() == nil; it.Next() {
		k := it.Item().KeyCopy(nil)
		kind := dumped[k[0]]
		if k[0] == tagSweep {
			kind = dumpedOfSweeps[k[1]]
		}
		if kind == nil {
			continue
		}
		record := kind.ProtoReflect().New().Interface()
		if err := it.Item().Value(func(data []byte) error { return proto.Unmarshal(data, record) }); err != nil {
			return fmt.Errorf("%w: record %q: %w", ErrCorrupt, k, err)
		}
		text, err := protojson.Marshal(record)
		if err != nil {
			return err
		}
		line := dumpLine{Type: string(record.ProtoReflect().Descriptor().Name()), Record: text}
		switch rest := k[1:]; {
		case len(rest) >= ids.JobLen && ids.ValidJob(string(rest[:ids.JobLen])):
			line.Job = string(rest[:ids.JobLen])
		case k[0] == tagSweep:
			line.Sweep = string(rest[1 : 1+ids.JobLen])
		case k[0] == tagContent || k[0] == tagOccurrence:
			line.SHA256 = hex.EncodeToString(rest[:32])
		}
		if err := lines.Encode(line); err != nil {
			return err
		}
	}
	return errors.Join(ctx.Err(), out.Flush())
}
