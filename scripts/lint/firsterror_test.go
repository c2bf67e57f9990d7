package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"consort/shared/testenv"
)

var (
	// errorName matches the usual names of errors. The check goes by names, because loading types takes minutes.
	errorName = regexp.MustCompile(`(^|\.)err$|Err(\(\))?$|^refusal$`)
	// harmlessCall matches functions that may run after a failure: they check, describe an error, or clean up.
	harmlessCall = regexp.MustCompile(
		`(^|\.)([cC]heck|[cC]lose|[eE]rr|invalid)\w*$|Error$|\.(Allow|PreparationFailure)$|^(errors\.New|context\.Cause|httperror\.\w+)$`)
)

// TestNoActionFollowsFailedCheck finds cmp.Or(check(), act()). Go evaluates all arguments, so act runs in any case.
func TestNoActionFollowsFailedCheck(t *testing.T) {
	for _, folder := range []string{"agent", "cmd", "coordinator", "scripts", "shared"} {
		err := filepath.WalkDir(testenv.RepositoryPath(folder), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			for _, action := range actionsAfterErrors(t, string(source)) {
				t.Errorf("%s: cmp.Or calls %s even after an error; use an if statement for each step", path, action)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestActionsAfterErrors(t *testing.T) {
	for body, want := range map[string][]string{
		"err := cmp.Or(owner(dir), os.Mkdir(dir))": {"os.Mkdir"},
		"return cmp.Or(save(), install())":         {"install"},
		"report(cmp.Or(ctx.Err(), install()))":     {"install"},
		"return cmp.Or(write(), f.Close())":        nil,
		"name := cmp.Or(given, defaultName())":     nil,
	} {
		if got := actionsAfterErrors(t, "package p; func f() error {"+body+"}"); !slices.Equal(got, want) {
			t.Errorf("%s: found the actions %q, want %q", body, got, want)
		}
	}
}

// actionsAfterErrors returns the functions that a file calls in the later arguments of a cmp.Or of errors.
func actionsAfterErrors(t *testing.T, source string) (actions []string) {
	if !strings.Contains(source, "cmp.Or(") {
		return nil
	}
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}

	ast.PreorderStack(file, nil, func(n ast.Node, parents []ast.Node) bool {
		or, isCall := n.(*ast.CallExpr)
		if !isCall || types.ExprString(or.Fun) != "cmp.Or" || !yieldsError(or, parents) {
			return true
		}
		for _, argument := range or.Args[1:] {
			if call, isCall := argument.(*ast.CallExpr); isCall && !harmlessCall.MatchString(types.ExprString(call.Fun)) {
				actions = append(actions, types.ExprString(call.Fun))
			}
		}
		return true
	})
	return actions
}

// yieldsError reports whether a call of cmp.Or gets an error, is assigned to one, or is returned as one.
func yieldsError(or *ast.CallExpr, parents []ast.Node) bool {
	isError := func(e ast.Expr) bool { return errorName.MatchString(types.ExprString(e)) }
	if slices.ContainsFunc(or.Args, isError) {
		return true
	}

	switch parent := parents[len(parents)-1].(type) {
	case *ast.AssignStmt:
		return len(parent.Lhs) == 1 && isError(parent.Lhs[0])
	case *ast.ReturnStmt:
		results := innermostFunction(parents).Results.List
		return parent.Results[len(parent.Results)-1] == or && types.ExprString(results[len(results)-1].Type) == "error"
	}
	return false
}

func innermostFunction(parents []ast.Node) *ast.FuncType {
	for _, parent := range slices.Backward(parents) {
		switch f := parent.(type) {
		case *ast.FuncLit:
			return f.Type
		case *ast.FuncDecl:
			return f.Type
		}
	}
	return nil
}
