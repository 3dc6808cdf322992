package manual

import (
	"go/ast"
	"go/types"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/testkit/generated"
)

// docs/errors.md has each code of package contract, with its statuses and its comment.
func TestDocumentedErrors(t *testing.T) {
	table := generated.NewTable("code", "HTTP", "gRPC", "Go", "cause, and what to do")
	sources := codeSources(t)
	for _, code := range errorCodes() {
		info, source := code.Info(), sources[code.String()]
		status, goError := strconv.Itoa(httpStatus(code)), generated.Code(source.goError)
		grpc := strings.ToUpper(regexp.MustCompile(`\B[A-Z]`).ReplaceAllString(codes.Code(info.GRPCStatus).String(), "_$0"))
		switch code {
		case contract.CodeNotFound: // gRPC answers with no values
			grpc = ""
		case contract.CodeRefused: // gRPC cannot change the cluster
			grpc, goError = "", "`ErrChangeRefused`, "+goError
		default:
		}
		if info.RetryAfter {
			status += " with `Retry-After`"
		}
		table.Add(generated.Code(info.Name), status, generated.Code(grpc), goError, source.cause(t))
	}
	generated.Part(t, root+"/docs/errors.md", "errors", table.String(), *update)
}

// errorCodes returns all codes except that of success.
func errorCodes() (all []contract.Code) {
	for code := contract.CodeOK + 1; code.String() != contract.Code(0).String(); code++ {
		all = append(all, code)
	}
	return all
}

// httpStatus returns the status of an answer with a code.
func httpStatus(code contract.Code) int {
	if code == contract.CodeRefused { // its Info is that of Join
		return http.StatusConflict
	}
	return code.Info().HTTPStatus
}

// codeSource is what only the source of package contract says about a code.
type codeSource struct{ comment, goError string }

// cause returns what the code means, in Markdown.
func (s codeSource) cause(t *testing.T) string {
	t.Helper()
	_, cause, ok := strings.Cut(s.comment, " means that ")
	if !ok {
		t.Fatalf(`the code of %s needs a comment of the form "CodeName means that ..."`, s.goError)
	}
	return generated.Text(capital(cause))
}

// capital returns a text with a capital first letter.
func capital(text string) string {
	first := min(1, len(text))
	return strings.ToUpper(text[:first]) + text[first:]
}

// codeSources reads the constants of the codes and the table of their CodeInfo. The keys of the result are the
// names of the codes in the APIs.
func codeSources(t *testing.T) map[string]codeSource {
	t.Helper()
	comments, sources := map[string]string{}, map[string]codeSource{}
	for _, declaration := range declarations(t, "internal/model/contract/codes.go") {
		ast.Inspect(declaration, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.ValueSpec:
				comments[n.Names[0].Name] = oneLine(n.Doc)
			case *ast.KeyValueExpr:
				if info, ok := n.Value.(*ast.CompositeLit); ok {
					fields := fieldsOf(info)
					_, name, _ := strings.Cut(fields["Err"], "Err") // without its package
					sources[strings.Trim(fields["Name"], `"`)] = codeSource{comments[types.ExprString(n.Key)], "Err" + name}
				}
			}
			return true
		})
	}
	return sources
}

// fieldsOf returns the source of the values in a struct literal, by the names of their fields.
func fieldsOf(literal *ast.CompositeLit) map[string]string {
	fields := map[string]string{}
	for _, element := range literal.Elts {
		if field, ok := element.(*ast.KeyValueExpr); ok {
			fields[types.ExprString(field.Key)] = types.ExprString(field.Value)
		}
	}
	return fields
}
