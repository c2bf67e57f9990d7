package backupstore

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"filippo.io/age"

	"consort/shared/atomicfile"
	"consort/shared/backupfile"
)

// Recipients are the public keys for which backups are encrypted. Without any, they are not.
type Recipients struct {
	texts []string // sorted
	keys  []age.Recipient
}

// ParseRecipients reads public keys of age.
func ParseRecipients(texts []string) (r Recipients, err error) {
	for _, text := range texts {
		//lint:ignore SA1019 age prefers post-quantum keys, but the age-keygen of Debian 12 cannot make them
		keys, err := age.ParseRecipients(strings.NewReader(text))
		if err != nil || len(keys) != 1 { // the text is not shown, because it could be a secret key
			return r, errors.New(`expected an age public key, which begins with age1; "age-keygen -y FILE" prints it`)
		}
		r.texts, r.keys = append(r.texts, strings.TrimSpace(text)), append(r.keys, keys[0])
	}
	if len(r.keys) > 0 {
		if _, err := age.Encrypt(io.Discard, r.keys...); err != nil { // such as post-quantum keys together with others
			return r, err
		}
	}
	r.texts = slices.Compact(slices.Sorted(slices.Values(r.texts)))
	return r, nil
}

// write creates a file that only its owner can read. It exists only when it is complete and on the disk.
func (r Recipients) write(path string, write func(io.Writer) error) error {
	return atomicfile.WriteWith(path, 0o600, func(w io.Writer) error {
		if len(r.keys) == 0 {
			return write(w)
		}
		encrypted, err := age.Encrypt(w, r.keys...)
		if err != nil {
			return err
		}
		if err := write(encrypted); err != nil {
			return err
		}
		return encrypted.Close()
	})
}

// Identities are secret keys of age.
type Identities []age.Identity

// ReadIdentities reads a file of age-keygen. Without a path there are none.
func ReadIdentities(path string) (Identities, error) {
	if path == "" {
		return nil, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	keys, err := age.ParseIdentities(f)
	if err != nil {
		return nil, fmt.Errorf("%s is not a key file from age-keygen: %w", path, err)
	}
	return keys, nil
}

func isEncrypted(r *bufio.Reader) bool {
	const start = "age-encryption.org/"
	got, _ := r.Peek(len(start)) // the next read has the same error
	return string(got) == start
}

func (keys Identities) decrypt(r io.Reader) (io.Reader, error) {
	if len(keys) == 0 {
		return nil, errors.New("the backup is encrypted; use --identity to give the file with its secret key")
	}
	plain, err := age.Decrypt(r, keys...)
	if wrong := new(age.NoIdentityMatchError); errors.As(err, &wrong) {
		return nil, errors.New("the backup is encrypted for a key that is not in the --identity file")
	} else if err != nil {
		return nil, fmt.Errorf("%w: %w", backupfile.ErrDamaged, err)
	}
	return plain, nil
}
