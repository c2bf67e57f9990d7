package installation

import (
	"bufio"
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	_ "modernc.org/sqlite" // SQLite without C
)

// tables has the columns that are read. Those after "|" and the tables without a column before it came with later
// versions of OPUS.
var tables = map[string]string{
	"jobs": "jobid jobname phase creation_time owner | execution_duration error start_time end_time owner_token " +
		"run_id process_id",
	"job_parameters": "jobid name value | byref entity_id",
	"job_results":    "jobid name | content_type entity_id",
	"entities":       "| entity_id file_name file_dir hash content_type jobid result_name",
	"used":           "| entity_id jobid role",
	"users":          "| name token roles active first_connection",
}

// database is a private copy of OPUS's tables. So OPUS never waits for a lock, and sorting needs no memory.
type database struct{ *sql.DB }

const sqliteMark = "SQLite format 3\x00"

// openDatabase copies a SQLite file or the rows of a dump. Without a name, it is the file in the folder.
func (in *Installation) openDatabase(ctx context.Context, name string) (_ *database, err error) {
	open, shown := os.Open, name
	if name == "" {
		if in.Settings.PostgreSQL {
			return nil, errors.New(`the settings say that OPUS uses PostgreSQL; run "pg_dump opus > opus.sql", ` +
				"and add --database opus.sql")
		}
		open, name = in.OpenFile, "db/"+in.Settings.SQLiteFile
		shown = filepath.Join(in.root.Name(), name)
	}
	f, err := open(name)
	if err != nil {
		return nil, fmt.Errorf("open the database (use --database to give another one): %w", err)
	}
	defer f.Close()
	r := bufio.NewReader(f)
	start, _ := r.Peek(len(sqliteMark))
	isSQLite, copyName := string(start) == sqliteMark, filepath.Join(in.work, "jobs.db")
	if isSQLite {
		if err := copySQLite(ctx, open, name, copyName); err != nil {
			return nil, fmt.Errorf("copy %s: %w", shown, err)
		}
	}
	db, err := openSQLite(copyName)
	if err != nil {
		return nil, err
	}
	if !isSQLite {
		err = db.loadDump(ctx, r)
	}
	if err == nil {
		err = db.prepare(ctx)
	}
	if err != nil {
		db.Close()
		return nil, fmt.Errorf("%s: %w", shown, err)
	}
	return db, nil
}

func openSQLite(name string) (*database, error) {
	name, err := filepath.Abs(name)
	if err != nil {
		return nil, err
	}
	address := url.URL{Scheme: "file", Path: name, RawQuery: "_pragma=synchronous(off)&_pragma=trusted_schema(off)"}
	db, err := sql.Open("sqlite", address.String())
	if err != nil {
		return nil, err
	}
	db.SetMaxIdleConns(Readers + 1)
	return &database{db}, nil
}

// copySQLite copies a database with its journal, again if it was written meanwhile. Opening the original with SQLite
// could create files next to it.
func copySQLite(ctx context.Context, open func(string) (*os.File, error), from, to string) error {
	endings := []string{"", "-journal", "-wal"}
	state := func() (text string) {
		for _, ending := range endings {
			if f, err := open(from + ending); err == nil {
				header := make([]byte, 100) // has a counter of changes
				n, _ := f.ReadAt(header, 0)
				if info, err := f.Stat(); err == nil {
					text += fmt.Sprint(ending, info.Size(), info.ModTime(), header[:n])
				}
				f.Close()
			}
		}
		return text
	}
	for range 50 {
		before := state()
		for _, ending := range endings {
			os.Remove(to + ending)
			if err := copyFile(open, from+ending, to+ending); err != nil && (ending == "" || !errors.Is(err, fs.ErrNotExist)) {
				return err
			}
		}
		if state() == before || ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return errors.New("the database keeps changing while it is read; stop OPUS, or give a copy with --database")
}

func copyFile(open func(string) (*os.File, error), from, to string) error {
	source, err := open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Close())
}

// prepare gives all versions of OPUS the same columns, and adds the indexes and the order of the jobs.
func (db *database) prepare(ctx context.Context) error {
	var script bytes.Buffer
	for _, table := range []string{"jobs", "job_parameters", "job_results", "entities", "used", "users"} {
		var present []string
		err := db.each(ctx, "SELECT name FROM pragma_table_info(?)", []any{table}, func(row []string) error {
			present = append(present, row[0])
			return nil
		})
		if err != nil {
			return fmt.Errorf("read the tables: %w", err)
		}
		needed, optional, _ := strings.Cut(tables[table], "|")
		for column := range strings.FieldsSeq(needed) {
			if !slices.Contains(present, column) {
				return fmt.Errorf("has no table %s with a column %s; expected the database of OPUS's jobs", table, column)
			}
		}
		fmt.Fprintf(&script, "CREATE TABLE IF NOT EXISTS %s (unused);", table)
		for column := range strings.FieldsSeq(optional) {
			if !slices.Contains(present, column) {
				fmt.Fprintf(&script, "ALTER TABLE %s ADD COLUMN %s TEXT;", table, column)
			}
		}
	}
	for _, index := range []string{"jobs jobid", "job_parameters jobid", "job_results jobid", "job_results entity_id",
		"entities entity_id", "entities jobid", "used jobid", "used entity_id", "job_parameters entity_id"} {
		table, column, _ := strings.Cut(index, " ")
		fmt.Fprintf(&script, "CREATE INDEX consort_%[1]s_%[2]s ON %[1]s (%[2]s);", table, column)
	}
	script.WriteString(`ALTER TABLE jobs ADD COLUMN consort_place TEXT;
		UPDATE jobs SET consort_place = replace(coalesce(creation_time, ''), ' ', 'T');
		CREATE INDEX consort_places ON jobs (consort_place);`)
	if _, err := db.ExecContext(ctx, script.String()); err != nil {
		return fmt.Errorf("read the tables: %w", err)
	}
	return db.order(ctx)
}

// each calls use with each row of a query. NULL is an empty text.
func (db *database) each(ctx context.Context, query string, args []any, use func(row []string) error) error {
	rows, err := db.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return err
	}
	cells, targets := make([]sql.NullString, len(columns)), make([]any, len(columns))
	for i := range cells {
		targets[i] = &cells[i]
	}
	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return err
		}
		row := make([]string, len(cells))
		for i, cell := range cells {
			row[i] = cell.String
		}
		if err := use(row); err != nil {
			return err
		}
	}
	return rows.Err()
}
