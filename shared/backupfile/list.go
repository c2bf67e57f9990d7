package backupfile

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"strings"

	"consort/shared/ids"
)

// MaxAskedFiles is how many listed files one request can ask for.
const MaxAskedFiles = 10_000

// File is a stored file.
type File struct {
	SHA256 string
	Size   int64
}

// Line returns the line of a file in a list.
func (f File) Line() string { return fmt.Sprintln(f.SHA256, f.Size) }

// ReadList calls use for each line of a list.
func ReadList(list io.Reader, use func(File) error) error {
	lines := bufio.NewScanner(list)
	for lines.Scan() {
		sum, text, _ := strings.Cut(lines.Text(), " ")
		size, err := strconv.ParseInt(text, 10, 64)
		if err != nil || size < 0 || !ids.ValidSHA256(sum) {
			return fmt.Errorf("%w: its file list has the invalid line %.100q", ErrDamaged, lines.Text())
		}
		if err := use(File{sum, size}); err != nil {
			return err
		}
	}
	return lines.Err()
}
