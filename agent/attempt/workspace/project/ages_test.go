package project

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"
)

func TestChangeTimesFollowAges(t *testing.T) {
	const files, apart = 50, 9
	root, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	accessed := time.Unix(1000, 0)
	for age := range files {
		name := fmt.Sprint(age)
		if err := errors.Join(root.WriteFile(name, nil, 0o600), root.Chtimes(name, accessed, time.Unix(int64(5000-age), 0))); err != nil {
			t.Fatal(err)
		}
	}

	touchInOrder(t.Context(), root, listByAge(root))

	for age := 1; age < files; age++ {
		older, newer := changeTime(root, fmt.Sprint(age)), changeTime(root, fmt.Sprint(age-1))
		if older.After(newer) || age < apart && older.Equal(newer) {
			t.Errorf("file %d: got the change time %v, want one before %v", age, older, newer)
		}
	}
	for _, e := range listByAge(root) {
		if !e.accessed.Equal(accessed) {
			t.Errorf("file %s: got the access time %v, want the unchanged %v", e.path, e.accessed, accessed)
		}
	}
}
