package batch

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/agent/jobfile"
	"consort/shared/lazyregexp"
)

// Each native array has a folder arrays/NAME in the work folder, with its index file, its script and LogFile.
const (
	arraysFolder = "arrays"
	indexFile    = "index"
)

const (
	// maxArray is the greatest number of members. Slurm allows as many by default.
	maxArray = 1000
	// maxIndex is how many bytes of an index file are read, because a code may have replaced it.
	maxIndex = 256 << 10
)

var errIndex = errors.New("the file that lists the members of a job array does not belong to this array")

// index is the content of an index file.
type index struct {
	Nonce   string   `json:"nonce"`   // gives each submit another name
	Members []member `json:"members"` // the first has the index 1
}

// member is a job in an index file.
type member struct {
	Name string `json:"name"` // Spec.Name
	Dir  string `json:"dir"`  // Spec.Dir, relative to the work folder
}

var arrayPattern = lazyregexp.New(`^consort-array-[0-9a-f]{32}$`)

// IsArrayName reports whether a name in the batch system is that of an array.
func IsArrayName(name string) bool { return arrayPattern.MatchString(name) }

// arrayName returns the name of the array with an index file. Codes can write to the work folder. The name contains the
// hash of the file, so they cannot change which attempt a batch job belongs to.
func arrayName(data []byte) string {
	sum := sha256.Sum256(data)
	return fmt.Sprintf("consort-array-%x", sum[:16])
}

// WriteArray writes the files of an array of equal jobs, whose folders are below the folder work. It returns the Spec
// for ArraySubmitter.SubmitArray when the files are on disk.
func WriteArray(work, indexVariable string, specs []Spec) (Spec, error) {
	content := index{Nonce: rand.Text()}
	for _, spec := range specs {
		dir, err := filepath.Rel(work, spec.Dir)
		if err != nil {
			return Spec{}, fmt.Errorf("find a job in the work folder: %w", err)
		}
		content.Members = append(content.Members, member{spec.Name, dir})
	}
	data, err := json.Marshal(content)
	if err != nil {
		return Spec{}, fmt.Errorf("encode the index of an array: %w", err)
	}

	array := specs[0]
	array.Name = arrayName(data)
	array.Dir = filepath.Join(work, arraysFolder, array.Name)
	array.WorkDir, array.TmpDir, array.ReadOnlyDir = array.Dir, "", ""
	array.Wrapper = filepath.Join(array.Dir, WrapperFile)
	if err := writeArrayFiles(work, array.Name, data, arrayScript(indexVariable, specs)); err != nil {
		return Spec{}, fmt.Errorf("write the files of an array: %w", errors.Join(err, removeArray(work, array.Name)))
	}
	return array, nil
}

// arrayScript returns the script of an array. It contains all paths, so the nodes never read the index file.
func arrayScript(indexVariable string, specs []Spec) []byte {
	var b strings.Builder
	fmt.Fprintf(&b, "#!/bin/sh\n# Runs the wrapper of one Consort attempt.\ncase $%s in\n", indexVariable)
	for i, spec := range specs {
		fmt.Fprintf(&b, "%d) exec /bin/sh %s ;;\n", i+1, quote(spec.Wrapper))
	}
	b.WriteString("esac\necho 'the batch system has set no valid index' >&2\nexit 64\n" + wrapperEnd)
	return []byte(b.String())
}

func writeArrayFiles(work, name string, index, script []byte) error {
	root, err := os.OpenRoot(work)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.MkdirAll(arraysFolder, 0o700); err != nil {
		return err
	}

	folder := filepath.Join(work, arraysFolder)
	for file, data := range map[string][]byte{indexFile: index, WrapperFile: script} {
		f, err := jobfile.Create(folder, filepath.Join(folder, name, file), 0o700)
		if err != nil {
			return err
		}
		_, err = f.Write(data)
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			return err
		}
	}

	for _, dir := range []string{filepath.Join(arraysFolder, name), arraysFolder, "."} {
		f, err := root.Open(dir + "/.") // fails instead of waiting, if a code has put a pipe there
		if err != nil {
			return err
		}
		if err := errors.Join(f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// readIndex returns the members of an array.
func readIndex(work, name string) ([]member, error) {
	folder := filepath.Join(work, arraysFolder)
	f, _, err := jobfile.Open(folder, filepath.Join(folder, name, indexFile))
	if err != nil {
		return nil, err
	}
	defer f.Close()

	data, err := io.ReadAll(io.LimitReader(f, maxIndex))
	if err != nil {
		return nil, err
	}
	return parseIndex(name, data)
}

func parseIndex(name string, data []byte) ([]member, error) {
	var content index
	if arrayName(data) != name || json.Unmarshal(data, &content) != nil {
		return nil, errIndex
	}
	isWrong := func(m member) bool { return !ValidName(m.Name) || !filepath.IsLocal(m.Dir) || len(m.Dir) > 255 }
	if len(content.Members) > maxArray || slices.ContainsFunc(content.Members, isWrong) {
		return nil, errIndex
	}
	return content.Members, nil
}

// listArrays returns the names of at most limit arrays that have a folder.
func listArrays(work string, limit int) []string {
	f, err := os.Open(filepath.Join(work, arraysFolder) + "/.")
	if err != nil {
		return nil
	}
	defer f.Close()
	names, _ := f.Readdirnames(limit) // the queue has the names of arrays that are missing here
	return slices.DeleteFunc(names, func(name string) bool { return !IsArrayName(name) })
}

func removeArray(work, name string) error {
	folder := filepath.Join(work, arraysFolder)
	root, err := jobfile.OpenFolder(folder, folder)
	if err != nil {
		return err
	}
	defer root.Close()
	return root.RemoveAll(name)
}
