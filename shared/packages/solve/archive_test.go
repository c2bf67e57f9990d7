package solve

import (
	"os"
	"slices"

	"consort/shared/packages"
)

func testArchives(a *author) {
	opened := a.dir + "/opened"
	a.releaseWheel("helper", "1", "")
	a.releaseWheel("helper", "2", "")
	a.pack(a.served+"/simple/quick/quick-1.tar.gz", map[string]string{
		"quick-1/setup.py": "open('" + opened + "', 'w')\n" + setup("quick", "1", extension+", setup_requires=['helper>1']"),
		"quick-1/fast.c":   "",
	})
	for _, name := range []string{"folder", "cloned", "packed"} {
		a.write(a.dir+"/"+name+"/setup.py", setup(name, "3", extension))
		a.write(a.dir+"/"+name+"/fast.c", "")
	}
	a.commit(a.dir + "/cloned")
	a.run(a.dir, "tar", "czf", "main.tar.gz", "packed")

	list := "pip = ['quick', 'helper==1', './folder', './main.tar.gz', 'git+file://localhost" + a.dir + "/cloned']"
	p, err := a.lock(list, nil)
	if err != nil {
		a.Fatal(err)
	}
	if got, want := versions(p), "3.13 cloned==3 folder==3 helper==1 packed==3 quick==1"; got != want {
		a.Errorf("the job gets %s, want %s", got, want)
	}
	all := p.Bundle.Definition.Lock.All()
	isHelper := func(pkg packages.Package) bool {
		return pkg.For == "quick" && pkg.Name == "helper" && pkg.Version == "2"
	}
	if !slices.ContainsFunc(all, isHelper) {
		a.Errorf("want helper 2 for the build of quick in:\n%s", p.Bundle.Definition.Lock.Text())
	}

	a.run(a.dir, "touch", "-d", "2001-01-01", "folder/fast.c")
	a.asColleague(list)

	a.run(a.dir, "rm", "-r", opened, a.cache+"/packages")
	a.Setenv("UV_NO_CACHE", "1")
	reader := &Project{Dir: a.TempDir(), Bundle: p.Bundle, Cache: a.cache, Note: p.Note}
	if err := reader.ForLock(); err != nil {
		a.Fatal(err)
	}
	public := slices.DeleteFunc(all, func(pkg packages.Package) bool { return pkg.Channel != fromIndex })
	if err := reader.Fetch(a.Context(), public, nil); err != nil {
		a.Fatal(err)
	}
	if _, err := os.Stat(opened); err == nil {
		a.Error("the archive's setup.py has run, want that a reader only downloads it")
	}
}
