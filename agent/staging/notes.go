package staging

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"os"
	"path/filepath"
)

// A note is a small file in which the cache stores what it knows about a URL or a file of a data folder. Notes are not
// synced: if one is lost, its work is done again.

// maxNotes is the number of notes in each of their 256 folders. Above it, the oldest are deleted.
const maxNotes = 500

// noteKey returns the key of the note about a URL or a path. It does not show the secrets that a URL can have, and it
// differs from the key of every content.
func noteKey(about string) string {
	sum := sha256.Sum256([]byte(about))
	return hex.EncodeToString(sum[:]) + "-note"
}

func (c *Cache) notePath(key string) string { return filepath.Join(c.cfg.Dir, "notes", key[:2], key) }

// readNote reports whether there is a note. The caller holds the lock of the key.
func (c *Cache) readNote(key string, into any) bool {
	data, err := os.ReadFile(c.notePath(key))
	return err == nil && json.Unmarshal(data, into) == nil
}

// writeNote stores a note if it can. The caller holds the lock of the key.
func (c *Cache) writeNote(key string, note any) {
	if err := storeNote(c.notePath(key), note); err != nil {
		c.cfg.Logger.Warn("cannot cache the information about an input; the next job will read the input again", "error", err)
	}
}

func storeNote(path string, note any) error {
	data, err := json.Marshal(note)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	all, err := oldestFirst(filepath.Dir(path))
	if err != nil {
		return err
	}
	for _, old := range all[:max(0, len(all)+1-maxNotes)] {
		os.Remove(old.path) // the writer of another note may have removed it
	}
	return os.WriteFile(path, data, 0o600)
}
