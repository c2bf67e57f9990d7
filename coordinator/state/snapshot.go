package state

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/ristretto/v2/z"
	"github.com/klauspost/compress/zstd"
)

// A snapshot is a stream, with big endian numbers:
//
//	"consort\n" u32:format
//	blocks: u32:raw length  u32:compressed length  u32:CRC-32C of the compressed bytes  compressed bytes (zstd)
//	u32:0
//	trailer: u64:applied index  u64:applied term  u64:number of records  u32:CRC-32C of all blocks' checksums
//	         u32:CRC-32C of the trailer so far
//
// A raw block contains records: uvarint length, key, uvarint length, value. The keys increase over the whole stream.
const (
	snapshotMagic = "consort\n"
	targetBlock   = 256 << 10
	maxBlock      = 4 << 20
	trailerSize   = 8 + 8 + 8 + 4 + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Snapshot is the state at one applied index. Close it soon: until then Badger cannot remove old data.
type Snapshot struct {
	reader *reader
	meta   *Meta
	closed bool
}

// Snapshot takes a snapshot. That is cheap: WriteTo does the work.
func (s *Store) Snapshot() (*Snapshot, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r, err := s.useReader()
	if err != nil {
		return nil, err
	}
	return &Snapshot{reader: r, meta: s.meta}, nil
}

// Index is the applied index of the snapshot.
func (s *Snapshot) Index() uint64 { return s.meta.AppliedIndex }

// Close ends the use of the state. It may be called twice.
func (s *Snapshot) Close() {
	if s.closed {
		return
	}
	s.closed = true
	s.reader.release()
}

// WriteTo writes the snapshot's stream to w, for Restore.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	if err := s.reader.db.check.repeat(context.Background()); err != nil { // damage must not reach other nodes
		return 0, fmt.Errorf("write snapshot: %w", err)
	}
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		return 0, fmt.Errorf("write snapshot: %w", err)
	}
	defer encoder.Close()
	sw := &snapshotWriter{w: w, encoder: encoder}
	sw.write(binary.BigEndian.AppendUint32([]byte(snapshotMagic), Format))

	it := s.reader.NewIterator(badger.DefaultIteratorOptions)
	defer it.Close()
	for it.Rewind(); it.Valid() && sw.err == nil; it.Next() {
		item := it.Item()
		if err := item.Value(func(value []byte) error { sw.addRecord(item.Key(), value); return nil }); err != nil {
			return sw.written, fmt.Errorf("read for snapshot: %w", err)
		}
	}
	sw.writeTrailer(s.meta)
	if sw.err != nil {
		return sw.written, fmt.Errorf("write snapshot: %w", sw.err)
	}
	return sw.written, nil
}

// snapshotWriter writes the stream. After the first error it writes nothing more.
type snapshotWriter struct {
	w          io.Writer
	encoder    *zstd.Encoder
	block      []byte // raw, not written yet
	compressed []byte // buffer
	records    uint64
	sum        uint32 // of the blocks' checksums
	written    int64
	err        error
}

func (s *snapshotWriter) write(data []byte) {
	if s.err != nil {
		return
	}
	n, err := s.w.Write(data)
	s.written += int64(n)
	s.err = err
}

func (s *snapshotWriter) addRecord(k, value []byte) {
	s.block = binary.AppendUvarint(s.block, uint64(len(k)))
	s.block = append(s.block, k...)
	s.block = binary.AppendUvarint(s.block, uint64(len(value)))
	s.block = append(s.block, value...)
	s.records++
	if len(s.block) >= targetBlock {
		s.writeBlock()
	}
}

func (s *snapshotWriter) writeBlock() {
	if len(s.block) == 0 {
		return
	}
	s.compressed = s.encoder.EncodeAll(s.block, s.compressed[:0])
	sum := crc32.Checksum(s.compressed, castagnoli)
	s.sum = combineSums(s.sum, sum)
	header := binary.BigEndian.AppendUint32(nil, uint32(len(s.block)))
	header = binary.BigEndian.AppendUint32(header, uint32(len(s.compressed)))
	s.write(binary.BigEndian.AppendUint32(header, sum))
	s.write(s.compressed)
	s.block = s.block[:0]
}

// combineSums adds the checksum of a block to that of all blocks before it. It shows when a block is missing or moved.
func combineSums(sums, sum uint32) uint32 {
	return crc32.Update(sums, castagnoli, binary.BigEndian.AppendUint32(nil, sum))
}

func (s *snapshotWriter) writeTrailer(meta *Meta) {
	s.writeBlock()
	s.write(make([]byte, 4))
	t := binary.BigEndian.AppendUint64(nil, meta.AppliedIndex)
	t = binary.BigEndian.AppendUint64(t, meta.AppliedTerm)
	t = binary.BigEndian.AppendUint64(t, s.records)
	t = binary.BigEndian.AppendUint32(t, s.sum)
	s.write(binary.BigEndian.AppendUint32(t, crc32.Checksum(t, castagnoli)))
}

// Restore replaces the state by a snapshot. It builds a new database in a directory of its own, and switches to it when
// the snapshot is complete and on disk. After an error, and after a crash before the switch, the old state is
// unchanged. Queries that began before the switch continue to read the old state.
func (s *Store) Restore(r io.Reader) error {
	s.applying.Lock()
	defer s.applying.Unlock()
	if err := s.checkWritable(); err != nil {
		return err
	}

	name := fmt.Sprintf("db-%d", s.current.number()+1)
	restored, err := s.buildDatabase(name, r)
	if err != nil {
		return errors.Join(fmt.Errorf("restore snapshot: %w", err), os.RemoveAll(filepath.Join(s.cfg.Dir, name)))
	}
	c, err := loadCache(restored)
	if err == nil {
		err = writeCurrent(s.cfg.Dir, name)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("restore snapshot: %w", err), restored.Close())
	}

	old := s.current
	s.switchTo(restored, c)
	s.replaced.Go(func() {
		err := errors.Join(old.closeWhenUnused(), os.RemoveAll(filepath.Join(s.cfg.Dir, old.name)))
		if err != nil {
			s.cfg.Logger.Warn("remove the database that a restore replaced", "name", old.name, "error", err)
		}
	})
	return nil
}

// buildDatabase creates a database from a snapshot and syncs it.
func (s *Store) buildDatabase(name string, r io.Reader) (*database, error) {
	if err := os.RemoveAll(filepath.Join(s.cfg.Dir, name)); err != nil {
		return nil, err
	}
	db, err := openDatabase(s.cfg, name, false) // needs no syncs: closing it writes and syncs all tables
	if err != nil {
		return nil, err
	}
	trailer, err := fillDatabase(db, r)
	if err := errors.Join(err, db.Close()); err != nil {
		return nil, err
	}
	if err := errors.Join(syncDir(filepath.Join(s.cfg.Dir, name)), syncDir(s.cfg.Dir)); err != nil {
		return nil, err
	}

	if db, err = openDatabase(s.cfg, name, !s.cfg.unsafeNoSync); err != nil {
		return nil, err
	}
	txn := db.NewTransaction(false)
	defer txn.Discard()
	meta, err := readMeta(txn)
	if err == nil && (meta.AppliedIndex != trailer.index || meta.AppliedTerm != trailer.term) {
		err = fmt.Errorf("%w: the trailer is of entry %d, the records are of entry %d",
			ErrCorrupt, trailer.index, meta.AppliedIndex)
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// fillDatabase writes the records of a snapshot, which are sorted, into an empty database.
func fillDatabase(db *database, r io.Reader) (trailer, error) {
	writer := db.NewStreamWriter()
	if err := writer.Prepare(); err != nil {
		return trailer{}, err
	}
	buffer := z.NewBuffer(targetBlock, "snapshot")
	defer func() { buffer.Release() }()
	t, err := readSnapshot(r, func(k, value []byte) error {
		badger.KVToBuffer(&pb.KV{Key: k, Value: value, Version: 1, StreamId: 1}, buffer)
		if buffer.LenNoPadding() < maxBlock {
			return nil
		}
		defer buffer.Reset()
		return writer.Write(buffer)
	})
	if err == nil && !buffer.IsEmpty() {
		err = writer.Write(buffer)
	}
	if err != nil {
		writer.Cancel()
		return trailer{}, err
	}
	return t, writer.Flush()
}

type trailer struct {
	index, term, records uint64
	sum                  uint32
}

// readSnapshot reads a stream and calls fn with each record. fn may keep key and value. Errors are ErrCorrupt,
// ErrNewer, ErrOlder, those of r and those of fn.
func readSnapshot(r io.Reader, fn func(k, value []byte) error) (trailer, error) {
	in := bufio.NewReaderSize(r, 64<<10)
	header := make([]byte, len(snapshotMagic)+4)
	if err := readFull(in, header); err != nil {
		return trailer{}, err
	}
	if string(header[:len(snapshotMagic)]) != snapshotMagic {
		return trailer{}, fmt.Errorf("%w: this is not a snapshot of consort", ErrCorrupt)
	}
	if err := checkFormat(binary.BigEndian.Uint32(header[len(snapshotMagic):])); err != nil {
		return trailer{}, err
	}
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxBlock))
	if err != nil {
		return trailer{}, err
	}
	defer decoder.Close()

	b := &blockReader{in: in, decoder: decoder, yield: fn}
	for {
		more, err := b.readBlock()
		if err != nil {
			return trailer{}, err
		}
		if !more {
			return b.readTrailer()
		}
	}
}

// readFull fills data. A stream that ends before is damaged.
func readFull(r io.Reader, data []byte) error {
	_, err := io.ReadFull(r, data)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: the snapshot is cut off", ErrCorrupt)
	}
	return err
}

type blockReader struct {
	in      io.Reader
	decoder *zstd.Decoder
	yield   func(k, value []byte) error
	lastKey []byte
	records uint64
	sum     uint32 // of the blocks' checksums
}

// readBlock reads one block; it returns false at the end of the blocks.
func (b *blockReader) readBlock() (bool, error) {
	header := make([]byte, 12)
	if err := readFull(b.in, header[:4]); err != nil {
		return false, err
	}
	raw := binary.BigEndian.Uint32(header)
	if raw == 0 {
		return false, nil
	}
	if err := readFull(b.in, header[4:]); err != nil {
		return false, err
	}
	size, sum := binary.BigEndian.Uint32(header[4:]), binary.BigEndian.Uint32(header[8:])
	if raw > maxBlock || size > maxBlock {
		return false, fmt.Errorf("%w: a block has %d bytes, compressed to %d", ErrCorrupt, raw, size)
	}
	compressed := make([]byte, size)
	if err := readFull(b.in, compressed); err != nil {
		return false, err
	}
	if crc32.Checksum(compressed, castagnoli) != sum {
		return false, fmt.Errorf("%w: the checksum of a block is wrong", ErrCorrupt)
	}
	b.sum = combineSums(b.sum, sum)
	data, err := b.decoder.DecodeAll(compressed, make([]byte, 0, raw))
	if err != nil || len(data) != int(raw) {
		return false, fmt.Errorf("%w: a block cannot be decompressed: %w", ErrCorrupt, errors.Join(err))
	}
	return true, b.readRecords(data)
}

func (b *blockReader) readRecords(data []byte) error {
	take := func() ([]byte, bool) {
		n, width := binary.Uvarint(data)
		if width <= 0 || n > uint64(len(data)-width) {
			return nil, false
		}
		part := data[width : width+int(n)]
		data = data[width+int(n):]
		return part, true
	}
	const maxKey = 60_000 // bytes; Badger accepts up to 65,000
	for len(data) > 0 {
		k, ok := take()
		if !ok || len(k) == 0 || len(k) > maxKey || bytes.Compare(k, b.lastKey) <= 0 ||
			bytes.HasPrefix(k, []byte("!badger!")) { // reserved by Badger
			return fmt.Errorf("%w: a key is malformed or out of order", ErrCorrupt)
		}
		value, ok := take()
		if !ok || len(value) > 1<<20-1 {
			return fmt.Errorf("%w: a value is cut off or too long", ErrCorrupt)
		}
		b.lastKey = k
		b.records++
		if err := b.yield(k, value); err != nil {
			return err
		}
	}
	return nil
}

func (b *blockReader) readTrailer() (trailer, error) {
	data := make([]byte, trailerSize)
	if err := readFull(b.in, data); err != nil {
		return trailer{}, err
	}
	body, sum := data[:trailerSize-4], binary.BigEndian.Uint32(data[trailerSize-4:])
	t := trailer{index: binary.BigEndian.Uint64(data), term: binary.BigEndian.Uint64(data[8:]),
		records: binary.BigEndian.Uint64(data[16:]), sum: binary.BigEndian.Uint32(data[24:])}
	if crc32.Checksum(body, castagnoli) != sum || t.sum != b.sum || t.records != b.records {
		return trailer{}, fmt.Errorf("%w: the trailer of the snapshot does not match its records", ErrCorrupt)
	}
	return t, nil
}

// Hash returns a SHA-256 of all keys and values except those of this node alone. All nodes have the same hash at the
// same applied index. It reads the whole state.
func (s *Snapshot) Hash(ctx context.Context) ([]byte, error) {
	h := sha256.New()
	it := s.reader.NewIterator(badger.IteratorOptions{})
	defer it.Close()
	var record []byte
	for it.Rewind(); it.Valid() && ctx.Err() == nil; it.Next() {
		item := it.Item()
		if tag := item.Key()[0]; tag == tagRaft || tag == tagScratch {
			continue
		}
		record = append(binary.BigEndian.AppendUint64(record[:0], uint64(len(item.Key()))), item.Key()...)
		err := item.Value(func(value []byte) error {
			record = append(binary.BigEndian.AppendUint64(record, uint64(len(value))), value...)
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("hash state: %w", err)
		}
		h.Write(record)
	}
	return h.Sum(nil), ctx.Err()
}

// Hash returns the Hash of a snapshot of the current state.
func (s *Store) Hash() ([]byte, error) {
	current, err := s.Snapshot()
	if err != nil {
		return nil, err
	}
	defer current.Close()
	return current.Hash(context.Background())
}
