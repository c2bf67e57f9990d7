package hashindex

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"debug/elf"
	"encoding/binary"
	"encoding/hex"
	"io"
	"slices"

	"consort/shared/definition"
	"consort/shared/packages"
)

// Content is all that the client needs to know about the bytes of a file.
type Content struct {
	SHA256    string
	IsProgram bool   // see definition.IsProgram
	Platform  string // for which a compiled program was built
}

func readContent(ctx context.Context, r io.Reader, size int64) (content Content, _ error) {
	const startSize, bufferSize = 64, 128 << 10
	buffer := make([]byte, min(size, bufferSize))
	sum := sha256.New()

	for left := size; left > 0; left -= bufferSize {
		piece := buffer[:min(left, bufferSize)]
		_, err := io.ReadFull(r, piece)
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return Content{}, err
		}

		if left == size {
			content.IsProgram = definition.IsProgram(piece)
			content.Platform = PlatformOf(piece[:min(size, startSize)])
		}
		sum.Write(piece)
	}
	content.SHA256 = hex.EncodeToString(sum.Sum(nil))
	return content, nil
}

// PlatformOf returns for what a compiled program is, by its first bytes. It is empty for other files.
func PlatformOf(start []byte) string {
	const machineAt = 18
	begins := func(magic string) bool { return bytes.HasPrefix(start, []byte(magic)) }
	switch {
	case begins("\xcf\xfa\xed\xfe"), begins("\xce\xfa\xed\xfe"), begins("\xca\xfe\xba\xbe\x00\x00\x00\x02"):
		return "macOS"
	case begins("MZ") && bytes.IndexByte(start, 0) > 0:
		return "Windows"
	case !begins(elf.ELFMAG) || len(start) < machineAt+2:
		return ""
	case !slices.Contains([]elf.OSABI{elf.ELFOSABI_NONE, elf.ELFOSABI_LINUX}, elf.OSABI(start[elf.EI_OSABI])):
		return "another Unix"
	}
	platforms := map[elf.Machine]string{elf.EM_X86_64: packages.X86, elf.EM_386: packages.X86, elf.EM_AARCH64: packages.ARM}
	return cmp.Or(platforms[elf.Machine(binary.LittleEndian.Uint16(start[machineAt:]))], "another processor")
}
