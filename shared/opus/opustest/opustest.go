// Package opustest writes installations in the layout of OPUS, for tests and benchmarks.
package opustest

import (
	"crypto/sha1"
	"database/sql"
	"errors"
	"fmt"
	"html"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	_ "modernc.org/sqlite" // the driver
)

const schema = `
CREATE TABLE jobs (jobid VARCHAR(80) PRIMARY KEY, jobname VARCHAR(255), phase VARCHAR(10), quote INTEGER,
	execution_duration INTEGER, error TEXT, creation_time DATETIME, start_time DATETIME, end_time DATETIME,
	destruction_time DATETIME, owner VARCHAR(64), owner_token VARCHAR(128), run_id VARCHAR(64), process_id BIGINT);
CREATE TABLE users (name VARCHAR(80), token VARCHAR(255), roles VARCHAR(255), active BOOLEAN, first_connection DATETIME,
	PRIMARY KEY (name, token));
CREATE TABLE entities (entity_id VARCHAR(80) PRIMARY KEY, file_name VARCHAR(255), file_dir VARCHAR(255),
	hash VARCHAR(255), content_type VARCHAR(255), owner VARCHAR(64), jobid VARCHAR(80), result_name VARCHAR(255));
CREATE TABLE job_parameters (jobid VARCHAR(80), name VARCHAR(255), value VARCHAR(255), byref VARCHAR(5),
	entity_id VARCHAR(255), PRIMARY KEY (jobid, name));
CREATE TABLE job_results (jobid VARCHAR(80), name VARCHAR(255), url VARCHAR(255), content_type VARCHAR(64),
	entity_id VARCHAR(255), PRIMARY KEY (jobid, name));
CREATE TABLE used (entity_id VARCHAR(80), jobid VARCHAR(80), role VARCHAR(255), PRIMARY KEY (entity_id, jobid));`

// Installation is a folder that is being written. Its methods keep their first error for Commit.
type Installation struct {
	Folder string // VAR_PATH

	db  *sql.DB
	tx  *sql.Tx
	err error
}

// Open begins to write an installation, or to change one.
func Open(folder string) *Installation {
	in := &Installation{Folder: folder}
	for _, name := range []string{"db", "jdl", "jobdata", "results", "uploads"} {
		in.err = errors.Join(in.err, os.MkdirAll(filepath.Join(folder, name), 0o755))
	}
	if in.err == nil {
		in.db, in.err = sql.Open("sqlite", filepath.Join(folder, "db", "job_database.db"))
	}
	if in.err == nil {
		in.tx, in.err = in.db.Begin()
	}
	in.Exec(strings.ReplaceAll(schema, "CREATE TABLE", "CREATE TABLE IF NOT EXISTS"))
	return in
}

// Commit stores the rows, and ends the writing.
func (in *Installation) Commit() error {
	if in.tx != nil {
		in.err = errors.Join(in.err, in.tx.Commit(), in.db.Close())
	}
	return in.err
}

// Exec changes the database.
func (in *Installation) Exec(query string, args ...any) {
	if in.err == nil {
		_, in.err = in.tx.Exec(query, args...)
	}
}

// Write writes a file below the folder.
func (in *Installation) Write(name, text string) {
	name = filepath.Join(in.Folder, name)
	if in.err == nil {
		in.err = os.MkdirAll(filepath.Dir(name), 0o755)
	}
	if in.err == nil {
		in.err = os.WriteFile(name, []byte(text), 0o644)
	}
}

// Code is a description with its script. Its lists have entries of the form NAME=DEFAULT.
type Code struct {
	Name, Script                string
	Parameters, Inputs, Results []string
	Lists                       []string // inputs with several files
}

// VOTable returns the description. It has version 1.
func (c Code) VOTable() string {
	param := func(name, value string) string {
		return fmt.Sprintf(`<PARAM name="%s" value="%s" datatype="char" arraysize="*"/>`+"\n", name,
			strings.ReplaceAll(html.EscapeString(value), "\n", "&#13;&#10;"))
	}
	entities := func(entries []string, more string) (text string) {
		for _, entry := range entries {
			name, value, _ := strings.Cut(entry, "=")
			text += `<GROUP name="` + name + `">` + param("default", value) + param("content_type", "text/plain") + more + "</GROUP>\n"
		}
		return text
	}
	var parameters string
	for _, entry := range c.Parameters {
		name, value, _ := strings.Cut(entry, "=")
		parameters += param(name, value)
	}
	return `<VOTABLE xmlns="http://www.ivoa.net/xml/VOTable/v1.3" version="1.3">
<RESOURCE name="` + c.Name + `" type="meta" utype="voprov:ActivityDescription">
<DESCRIPTION>A code for tests</DESCRIPTION>
` + param("version", "1") + param("executionDuration", "300") + param("script", c.Script) +
		`<GROUP name="InputParams">` + parameters + "</GROUP>\n" +
		`<GROUP name="Used">` + entities(c.Inputs, param("url", "file://$ID")) +
		entities(c.Lists, param("url", "file://$ID")+param("multiplicity", "*")) + "</GROUP>\n" +
		`<GROUP name="Generated">` + entities(c.Results, "") + "</GROUP>\n</RESOURCE></VOTABLE>\n"
}

// AddCode writes a code below jdl/. name has its folder and the start of its files' names, such as tmp/fit.
func (in *Installation) AddCode(name string, c Code) {
	in.Write("jdl/votable/"+name+"_vot.xml", c.VOTable())
	in.Write("jdl/scripts/"+name+".sh", c.Script)
}

// User is a caller.
type User struct{ Name, Token string }

// AddUser adds an active user. roles has commas between its names.
func (in *Installation) AddUser(u User, roles string) {
	in.Exec("INSERT INTO users VALUES (?, ?, ?, 1, '2024-03-01 09:00:00.123456')", u.Name, u.Token, roles)
}

// File is an input or a result.
type File struct {
	Entity, Role, Name, Text string
	Pattern                  bool // of the result
}

// Job is a job. All but PENDING ones have started.
type Job struct {
	ID, Label, Phase, Message string
	Code                      Code
	Owner                     User
	Created                   time.Time // its clock time is stored, without its zone
	Values                    []string  // NAME=VALUE
	Inputs, Results           []File
}

// Logs returns the texts of a job's logs and provenance, by the last part of their addresses.
func (j Job) Logs() map[string]string {
	logs := map[string]string{}
	if j.Phase != "PENDING" {
		logs["stdout"], logs["stderr"] = "output of "+j.ID+"\n", "warnings of "+j.ID+"\n"
	}
	if j.Phase == "COMPLETED" {
		logs["provjson"] = `{"activity": {"opus_job:` + j.ID + `": {}}}`
		logs["provxml"] = `<document><activity id="` + j.ID + `"/></document>`
		logs["provsvg"] = `<svg xmlns="http://www.w3.org/2000/svg"><text>` + j.ID + `</text></svg>`
	}
	return logs
}

// AddJob adds a job with its files, or replaces it.
func (in *Installation) AddJob(j Job) {
	at := func(seconds time.Duration, happened bool) any {
		return sql.NullString{String: j.Created.Add(seconds * time.Second).Format("2006-01-02T15:04:05"), Valid: happened}
	}
	started := j.Phase != "PENDING"
	in.Exec("REPLACE INTO jobs VALUES (?, ?, ?, 60, 300, nullif(?, ''), ?, ?, ?, '2020-01-01T00:00:00', ?, ?, ?, ?)",
		j.ID, j.Code.Name, j.Phase, j.Message, at(0, true), at(1, started), at(9, started && j.Phase != "EXECUTING"),
		j.Owner.Name, j.Owner.Token, j.Label, sql.NullInt64{Int64: 4711, Valid: started})
	for _, entry := range append([]string{"runId=" + j.Label}, j.Values...) {
		name, value, _ := strings.Cut(entry, "=")
		in.Exec("REPLACE INTO job_parameters VALUES (?, ?, ?, '0', '0')", j.ID, name, value)
	}
	for _, f := range j.Inputs {
		in.addEntity(f, "uploads/"+j.ID, j, "", "")
		in.Exec("REPLACE INTO job_parameters VALUES (?, ?, ?, '1', ?)", j.ID, f.Role, "file://"+f.Name, f.Entity)
		in.Exec("REPLACE INTO used VALUES (?, ?, ?)", f.Entity, j.ID, f.Role)
	}
	var list string
	for _, f := range j.Results {
		id, pattern := f.Role, f.Name
		if f.Pattern {
			id, pattern = f.Name, "*"+path.Ext(f.Name)
		}
		in.addEntity(f, "results/"+j.ID, j, j.ID, f.Role)
		in.Exec("REPLACE INTO job_results VALUES (?, ?, '', 'text/plain', ?)", j.ID, id, f.Entity)
		list += fmt.Sprintf("%s:\n  result_name: %s\n  result_value: '%s'\n  file_name: %[1]s\n", f.Name, f.Role, pattern)
	}
	if !started {
		return
	}
	folder := "jobdata/" + j.ID + "/"
	in.Write(folder+j.Code.Name+"_vot.xml", j.Code.VOTable())
	in.Write(folder+j.Code.Name+".sh", j.Code.Script)
	in.Write(folder+"results.yml", list)
	for name, text := range j.Logs() {
		file := name + ".log"
		if format, ok := strings.CutPrefix(name, "prov"); ok {
			file = "provenance." + format
		}
		in.Write(folder+file, text)
		in.Exec("REPLACE INTO job_results VALUES (?, ?, '', 'text/plain', NULL)", j.ID, name)
	}
}

// addEntity writes a file. An entity that exists keeps its row.
func (in *Installation) addEntity(f File, folder string, j Job, maker, result string) {
	in.Write(folder+"/"+f.Name, f.Text)
	in.Exec("INSERT OR IGNORE INTO entities VALUES (?, ?, ?, ?, 'text/plain', ?, nullif(?, ''), nullif(?, ''))", f.Entity,
		f.Name, "/var/opt/opus/"+folder, fmt.Sprintf("%x", sha1.Sum([]byte(f.Text))), j.Owner.Name, maker, result)
}
