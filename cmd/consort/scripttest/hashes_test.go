package scripttest

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"os"
	"testing"
)

func TestWrongHashIsForgotten(t *testing.T) {
	u := atDev(t)
	u.ok("printf first >data; printf %70000s a >large; touch -d @1 large") // a large file is indexed on each file system
	u.ok("consort run --dry-run cat data; consort run --dry-run cat data")

	file := u.ok("find ~ -path '*/hashes/*'")
	index, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	index = bytes.ReplaceAll(index[:len(index)-crc32.Size], []byte(checksum("first")), []byte(checksum("wrong")))
	if err := os.WriteFile(file, binary.BigEndian.AppendUint32(index, crc32.ChecksumIEEE(index)), 0o600); err != nil {
		t.Fatal(err)
	}

	if bytes.Contains(index, []byte(checksum("wrong"))) {
		u.want(125, "consort run cat data")
	}
	u.ok("consort run cat data", "first")
}
