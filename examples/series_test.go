package examples_test

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"consort/examples"
	"consort/shared/definition"
	"consort/shared/definition/starter"
	"consort/shared/testenv"
)

// saved returns a sine of period 7. In the row, %[1]d is its number from 0, %[2]s the time and %[3]s the value.
func saved(head, row string, decimalComma bool) string {
	text := head
	for i := range 40 {
		time := 1950 + 1.37*float64(i) + float64(i%3)/10
		cells := []string{fmt.Sprintf("%.2f", time), fmt.Sprintf("%.2f", 12+3*math.Sin(2*math.Pi*time/7))}
		for j := range cells {
			if decimalComma {
				cells[j] = strings.Replace(cells[j], ".", ",", 1)
			}
		}
		text += fmt.Sprintf(row, i, cells[0], cells[1])
	}
	return text
}

const commas, semicolons = "%[2]s,%[3]s\n", "%[2]s;%[3]s\n"

// savedSeries are invented files in the forms of other programs. want is a part of the summary, or after "!" of the error.
var savedSeries = []struct{ name, text, want string }{
	{"pandas", saved(",time,flux\n", "%[1]d,"+commas, false), "used columns 2 (time) and 3 (flux) of 3"},
	{"pandas, other names", saved(",a,b\n", "%[1]d,"+commas, false), "series b over a"},
	{"pandas, times as index", saved(",flux,error\n", "%[2]s,%[3]s,0.1\n", false), "series flux over time"},
	{"R, write.csv", saved(`"","time","flux"`+"\n", `"%[1]d",`+commas, false) + `"41",2020,NA`, "without a value: 1"},
	{"R, write.table", saved(`"time" "flux"`+"\n", `"%[1]d" %[2]s %[3]s`+"\n", false), "series flux over time"},
	{"NumPy", saved("# time flux\n", " %[2]se+00  %[3]s\n", false), "series flux over time"},
	{"Excel", saved("\ufefftime,flux\r\n", "%[2]s,%[3]s\r\n", false) + "2020,#N/A\r\n,\r\n", "series flux over time"},
	{"semicolons", saved("time;flux\n", semicolons, true), "series flux over time"},
	{"tabs", saved("time\tflux\n", "%[2]s\t%[3]s\n", false), "series flux over time"},
	{"quoted commas", saved("time,flux\n", `"%[2]s","%[3]s"`+"\n", true), "series flux over time"},
	{"old Mac", saved("time,flux\r", "%[2]s,%[3]s\r", false), "series flux over time"},
	{"title and units", saved("Night 17\ntime,flux\nd,Jy\n", commas, false), "skipped line 3: d,Jy"},
	{"UTF-8", saved("année,activité\n", commas, false), "series activité over année"},
	{"Latin-1", saved("ann\xe9e;activit\xe9\n", semicolons, false), "series activité over année"},
	{"pandas, blanks", saved(" time flux err\n", "%[1]d %[2]s %[3]s 0.1\n", false), "series flux over time"},
	{"pandas, numbers as names", saved("0,1\n", commas, false), "took line 1 for the numbers of the columns"},
	{"R, tabs", saved("\"time\"\t\"flux\"\n", "\"%[1]d\"\t%[2]s\t%[3]s\n", false), "series flux over time"},
	{"two times", saved("oid,hjd,mjd,mag,magerr\n", "7,%[2]s,%[1]d,%[3]s,0.1\n", false), "series mag over hjd"},
	{"more columns", saved("time,timecorr,flux_err,sap_flux\n", "%[2]s,%[1]d,1,%[3]s\n", false), "sap_flux over time"},
	{"value first", saved("flux,obs_time,err\n", "%[3]s,%[2]s,0.1\n", false), "series flux over obs_time"},
	{"no names", saved("", "%[2]s %[3]s 0.1\n", false), "used columns 1 (time) and 2 (value) of 3"},
	{"index without names", saved("", "%[1]d,"+commas, false), "!column 1 looks like an index"},
	{"only errors", "a,time,err\n1,2,3\n", "!no column after the time"},
	{"bare decimal commas", saved("time,flux\n", commas, true), "!a decimal comma needs quotes"},
	{"thousands", "t,v\n" + strings.Repeat(`"1,950",2`+"\n", 5), "!decimals or thousands"},
	{"index or years", ",a,b\n1950,1,2\n", "!first column has no name"},
	{"dates", "time,flux\n2026-01-31,2\n", "!line 2 of the series is not two numbers: 2026-01-31,2; wanted: a time"},
	{"thousands and decimals", "time,flux\n" + `1900.30,"2,209.2"`,
		`!line 2 of the series is not two numbers: 1900.30,"2,209.2"; wanted: numbers without a comma`},
	{"thousands in a later line", "t;v\n1;2\n2;2.209,2\n", "!: 2;2.209,2; wanted: numbers without a comma, point"},
	{"gzip", "\x1f\x8b\x08\x00a,b\n", "!no plain text, but packed with gzip"},
	{"FITS", "SIMPLE  =                    T", "!no plain text, but a FITS file"},
}

func testSavedSeries(t *testing.T) {
	summary := func(series string) (string, *site) {
		s := run(t, "periodogram", map[string][]string{"min_period": {"4"}, "max_period": {"12"}, "oversampling": {"2"}},
			map[string][]byte{"series": []byte(series)})
		text, _ := os.ReadFile(filepath.Join(s.dir, "summary.txt"))
		return string(text), s
	}
	clean, _ := summary(saved("time,flux\n", commas, false))
	period, _, _ := strings.Cut(clean, "\n")
	if !strings.HasPrefix(period, "best period 7.0") && !strings.HasPrefix(period, "best period 6.9") {
		t.Fatalf("got %q, want a period of about 7", period)
	}

	for _, c := range savedSeries {
		got, s := summary(c.text)
		if want, isError := strings.CutPrefix(c.want, "!"); isError && (s.code != 2 || !strings.Contains(s.stderr, want)) {
			t.Errorf("%s: got exit code %d and %q, want 2 and %q", c.name, s.code, s.stderr, want)
		} else if !isError && (!strings.HasPrefix(got, period) || !strings.Contains(got, want)) {
			t.Errorf("%s: got %q%s, want %q and %q", c.name, got, s.stderr, period, want)
		}
	}
}

func TestSavedSeries(t *testing.T) { testSavedSeries(t) }

func TestSavedSeriesWithOtherAwks(t *testing.T) {
	for _, program := range testenv.Need(t, "mawk", "busybox") {
		t.Run(filepath.Base(program), func(t *testing.T) {
			dir := t.TempDir()
			if err := os.Symlink(program, filepath.Join(dir, "awk")); err != nil {
				t.Fatal(err)
			}
			t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
			testSavedSeries(t)
		})
	}
}

// TestBothExamplesHaveOneReader: a definition cannot use a file of another folder.
func TestBothExamplesHaveOneReader(t *testing.T) {
	a, _ := examples.FS.ReadFile("periodogram/series.awk")
	if b, err := examples.FS.ReadFile("fold/series.awk"); err != nil || !bytes.Equal(a, b) {
		t.Errorf("want fold/series.awk to be a copy of periodogram/series.awk (%v)", err)
	}
}

func TestPeriodsHaveNoFixedUnit(t *testing.T) {
	for _, name := range []string{"periodogram", "fold"} {
		b, err := definition.Load(examples.FS, name)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range b.Definition.Parameters {
			if strings.HasPrefix(p.UCD, "time.") && (p.Unit != "" || !strings.Contains(p.Description, "time_unit")) {
				t.Errorf("%s, %s: got the unit %q, want none, and time_unit in the description", name, p.Name, p.Unit)
			}
		}
	}
}

func TestStarterReadsSavedSeries(t *testing.T) {
	python := testenv.Need(t, "/usr/bin/python3")[0]
	t.Parallel()
	files, err := starter.Files("plot")
	if err != nil {
		t.Fatal(err)
	}
	wants := map[string]string{
		"pandas": "kept 40 of 40", "R, write.csv": "kept 40 of 40", "R, write.table": "kept 40 of 40",
		"NumPy": "kept 40 of 40", "Excel": "kept 40 of 40", "semicolons": "kept 40 of 40", "tabs": "kept 40 of 40",
		"R, tabs": "kept 40 of 40", "quoted commas": "with a decimal point", "bare decimal commas": "more cells",
		"gzip": "must be text",
	}
	for _, c := range savedSeries {
		if want := wants[c.name]; want != "" {
			s := &site{dir: t.TempDir()}
			s.write(t, "plot.py", files["plot.py"])
			s.write(t, "curve.csv", []byte(c.text))
			cmd := exec.Command(python, "plot.py", "curve.csv")
			cmd.Dir = s.dir
			if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), want) || (err == nil) != (want[:4] == "kept") {
				t.Errorf("%s: got %q, %v; want %q", c.name, out, err, want)
			}
		}
	}
}
