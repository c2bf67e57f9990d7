package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// raft-wal compares only the checksum of its last write. So each entry is stored with a checksum of its own, at the
// start of its field Extensions.

var (
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
	errChecksum = errors.New("the entry's checksum is wrong")
)

func checksum(entry *raft.Log) uint32 {
	head := append(make([]byte, 0, 17), byte(entry.Type))
	head = binary.BigEndian.AppendUint64(head, entry.Index)
	head = binary.BigEndian.AppendUint64(head, entry.Term)
	return crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, entry.Data)
}

// withChecksums returns the entries as they are stored. They are copies, because Raft also sends its own to other
// nodes.
func withChecksums(entries []*raft.Log) []*raft.Log {
	stored := make([]*raft.Log, len(entries))
	for i, entry := range entries {
		stored[i] = new(*entry)
		stored[i].Extensions = binary.BigEndian.AppendUint32(nil, checksum(entry))
	}
	return stored
}

// GetLog reads and checks an entry. It returns it without checksum and padding.
func (l *logStore) GetLog(index uint64, entry *raft.Log) (err error) {
	defer func() {
		if recover() != nil { // raft-wal panics at some damaged numbers
			err = errors.New("the entry cannot be decoded")
		}
	}()
	if err := l.LogStore.GetLog(index, entry); err != nil {
		return err
	}
	if len(entry.Extensions) < crc32.Size || binary.BigEndian.Uint32(entry.Extensions) != checksum(entry) {
		return errChecksum
	}
	if entry.Index != index {
		return fmt.Errorf("the log has entry %d at this position instead", entry.Index)
	}
	entry.Extensions = nil
	return nil
}
