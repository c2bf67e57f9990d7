package worldtest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"consort/shared/ids"
	"consort/shared/userapi"
)

// asOwner runs consort in a folder, with the key of the world's user.
func (w *wayRun) asOwner(dir string, args ...string) string {
	cmd := exec.CommandContext(w.Context(), programs(w).Consort, append([]string{"-q"}, args...)...)
	cmd.Dir, cmd.Env = dir, []string{"HOME=" + w.dir, "CONSORT_SERVER=" + w.url, "CONSORT_TOKEN=" + w.token}
	out, err := cmd.CombinedOutput()
	if err != nil {
		w.Fatalf("%s: %v: %s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}

// submitScripts gives each task a folder, and runs the script of its code there without a definition.
func submitScripts(w *wayRun) (jobs []string) {
	for _, k := range w.tasks {
		dir := w.TempDir()
		if err := errors.Join(os.CopyFS(dir, k.code.files), os.Mkdir(dir+"/code/files", 0o700)); err != nil {
			w.Fatal(err)
		}
		dir += "/code"
		writeFile(w, dir+"/data", k.data.content+"\n")
		for age, f := range k.filesByName() {
			writeFile(w, dir+"/files/"+f.name, f.content+"\n")
			if err := os.Chtimes(dir+"/files/"+f.name, time.Time{}, time.Unix(int64(1e9-age), 0)); err != nil {
				w.Fatal(err)
			}
		}
		args := []string{
			"run", "--detach", "--site", w.way.name, "--memory", "50MiB", "--duration", "10m", "sh", "run.sh", fmt.Sprint(k.n), "data",
		}
		for _, f := range k.files {
			args = append(args, "files/"+f.name)
		}
		jobs = append(jobs, w.asOwner(dir, args...))
	}
	return jobs
}

func isScript(_ *wayRun, _ *task, j *userapi.Job) string {
	return unless(ids.IsScript(j.Definition), "it runs the code %s", j.Definition)
}

// asDeclared gives the files of a script the names that they have as results of its definition.
func (k *task) asDeclared(files map[string]string) map[string]string {
	results := map[string]string{}
	for name, content := range files {
		if name = strings.TrimPrefix(name, "files/"); name == "output.txt" {
			results["output"] = content
		} else if name == "report/list-of-inputs" { // only a definition has inputs
			results["report/"+name] = k.results["report/"+name]
		} else if strings.HasPrefix(name, "report/") {
			results["report/"+name] = content
		}
	}
	return results
}
