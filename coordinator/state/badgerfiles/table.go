package badgerfiles

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/klauspost/compress/snappy"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"
)

// maxBlock is the largest uncompressed size of a block: 4 KiB and the largest entry.
const maxBlock = 4 << 20

var (
	errTooShort   = errors.New("the file is cut off")
	errChecksum   = errors.New("a checksum is wrong")
	errIndex      = errors.New("the index does not match the blocks")
	errCompressed = errors.New("a block cannot be decompressed")
)

// blockFilter reports whether a block must be checked. Its keys begin with bytes from low to high.
type blockFilter func(low, high byte) bool

func allBlocks(_, _ byte) bool { return true }

// checkTables checks the blocks with some tags, and returns the number of the last transaction in the tables.
func checkTables(tables []string, tags []byte) (last uint64, err error) {
	hasTag := func(low, high byte) bool {
		return slices.ContainsFunc(tags, func(tag byte) bool { return low <= tag && tag <= high })
	}

	const parallel = 4 // enough to keep a disk busy
	var group errgroup.Group
	group.SetLimit(parallel)
	var mu sync.Mutex
	for _, path := range tables {
		group.Go(func() error {
			lastHere, err := checkTable(path, hasTag)
			mu.Lock()
			defer mu.Unlock()
			last = max(last, lastHere)
			return err
		})
	}
	err = group.Wait()
	return last, err
}

// checkUnlistedTables looks at the tables that the manifest does not list. Badger removes them. A crash leaves such
// tables, but then their transactions are also in other tables or in a log, which end with transaction last. If a
// table has later ones, the manifest has lost it.
func checkUnlistedTables(dir string, listed map[uint64]bool, last uint64) error {
	paths, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	if err != nil {
		return err
	}
	for _, path := range paths {
		number, err := strconv.ParseUint(strings.TrimSuffix(filepath.Base(path), ".sst"), 10, 64)
		if err == nil && listed[number] {
			continue
		}
		lastHere, err := checkTable(path, allBlocks)
		if err == nil && lastHere > last { // an error: the crash came while the table was written
			return damaged(path, "the manifest does not list this table, though it has transaction %d and all others end at %d",
				lastHere, last)
		}
	}
	return nil
}

// checkTable checks a table file and returns the number of the last transaction in it. The file has, with big endian
// numbers:
//
//	blocks, compressed with Snappy: entries  u32:offset of each entry  u32:entries  checksum  u32:its length
//	index: a flatbuffers TableIndex
//	u32:length of the index  checksum  u32:its length
//
// A checksum is a protobuf Checksum of all that precedes it in the block, or of the index. Offsets are little endian.
func checkTable(path string, wanted blockFilter) (last uint64, err error) {
	err = readMapped(path, func(data []byte) error {
		last, err = readTable(data, wanted)
		if err != nil {
			return damaged(path, "%w", err)
		}
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) {
		return 0, damaged(path, "the table is missing")
	}
	return last, err
}

// checkTableInUse checks all blocks of a table that Badger may empty meanwhile, which would be fatal for a mapped file.
func checkTableInUse(path string) error {
	data, err := os.ReadFile(path)
	if err == nil {
		_, err = readTable(data, allBlocks)
	} else if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.EIO) {
		return err // such as too many open files
	}
	if err != nil {
		return damaged(path, "%w", err)
	}
	return nil
}

func readTable(data []byte, wanted blockFilter) (last uint64, err error) {
	rest, sum, err := cutChecksum(data)
	if err != nil {
		return 0, err
	}
	blocks, rawIndex, err := cutSized(rest)
	if err != nil {
		return 0, err
	}
	if crc32.Checksum(rawIndex, castagnoli) != sum {
		return 0, errChecksum
	}
	if len(rawIndex) < 8 {
		return 0, errTooShort
	}
	index := fb.GetRootAsTableIndex(rawIndex, 0) // the checksum was right, so it is as Badger wrote it

	var offset, next fb.BlockOffset
	var end uint64
	var buffer []byte
	for i := range index.OffsetsLength() {
		if !index.Offsets(&offset, i) || uint64(offset.Offset()) != end || end+uint64(offset.Len()) > uint64(len(blocks)) {
			return 0, errIndex
		}
		start := end
		end += uint64(offset.Len())
		isLast := i == index.OffsetsLength()-1 // Badger reads that one when it opens the table
		if !isLast && index.Offsets(&next, i+1) && !wanted(offset.Key(0), next.Key(0)) {
			continue
		}
		if buffer, err = checkBlock(blocks[start:end], buffer); err != nil {
			return 0, err
		}
	}
	if end == 0 || end != uint64(len(blocks)) {
		return 0, errIndex
	}
	return index.MaxVersion(), nil
}

// checkBlock checks a compressed block. It decompresses it into buffer, which it returns for the next block.
func checkBlock(compressed, buffer []byte) ([]byte, error) {
	if n, err := snappy.DecodedLen(compressed); err != nil || n > maxBlock {
		return nil, errCompressed
	}
	block, err := snappy.Decode(buffer[:cap(buffer)], compressed)
	if err != nil {
		return nil, errCompressed
	}
	body, sum, err := cutChecksum(block)
	if err != nil {
		return nil, err
	}
	if crc32.Checksum(body, castagnoli) != sum {
		return nil, errChecksum
	}
	return block, nil
}

// cutChecksum takes the checksum from the end of data.
func cutChecksum(data []byte) (rest []byte, sum uint32, err error) {
	rest, raw, err := cutSized(data)
	if err != nil {
		return nil, 0, err
	}
	var checksum pb.Checksum
	if err := proto.Unmarshal(raw, &checksum); err != nil {
		return nil, 0, errChecksum
	}
	if checksum.Algo != pb.Checksum_CRC32C || checksum.Sum>>32 != 0 || len(checksum.ProtoReflect().GetUnknown()) != 0 {
		return nil, 0, errChecksum
	}
	return rest, uint32(checksum.Sum), nil
}

// cutSized takes a part from the end of data; its length follows it.
func cutSized(data []byte) (rest, part []byte, err error) {
	if len(data) < 4 {
		return nil, nil, errTooShort
	}
	data, tail := data[:len(data)-4], data[len(data)-4:]
	n := binary.BigEndian.Uint32(tail)
	if uint64(n) > uint64(len(data)) {
		return nil, nil, errTooShort
	}
	at := len(data) - int(n)
	return data[:at], data[at:], nil
}
