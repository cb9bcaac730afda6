package serve

import (
	_ "embed"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/token"
)

//go:embed records.openapi.json
var recordOperation string

//go:embed items.openapi.json
var itemOperation string

const (
	liveOperation  = `{"operationId":"livez","summary":"Whether the server works. If it does not, restart it","responses":{"200":{"description":"It works"}}}`
	readyOperation = `{"operationId":"readyz","summary":"Whether a request would get its receipt, with each check",
		"responses":{"200":{"description":"The server is ready"},"503":{"description":"A check has failed"}}}`
	metricsOperation = `{"operationId":"metrics","summary":"Metrics for Prometheus","responses":{"200":{"description":"The metrics as text"}}}`
	openAPIOperation = `{"operationId":"openapi","summary":"This description","responses":{"200":{"description":"OpenAPI 3.1"}}}`
)

type object = map[string]any

// openAPI answers with the description of all routes.
func (s *Server) openAPI(w http.ResponseWriter, _ *http.Request) {
	paths := map[string]object{}
	for _, route := range s.routes {
		var operation object
		if err := json.Unmarshal([]byte(route.Operation), &operation); err != nil {
			WriteProblem(w, http.StatusInternalServerError, "", "the description of "+route.Pattern+" is no JSON")
			return
		}
		switch {
		case route.TokenInURL:
			operation["security"] = []object{{"tokenInURL": []string{}}, {"token": []string{}}, {"tokenHeader": []string{}}}
		case route.Token != "":
			operation["security"] = []object{{"token": []string{}}, {"tokenHeader": []string{}}}
		}
		method, path, _ := strings.Cut(route.Pattern, " ")
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path][strings.ToLower(method)] = operation
	}
	writeJSON(w, http.StatusOK, "application/json", object{
		"openapi": "3.1.0",
		"info": object{
			"title": "lp2pnode serve", "version": "1.0.0", "license": object{"name": "MIT", "identifier": "MIT"},
			"description": "Records with one writer's key. Errors are problem documents (RFC 9457).",
		},
		"paths": paths,
		"components": object{"securitySchemes": object{
			"token":       object{"type": "http", "scheme": "bearer", "description": "The content of the route's token file"},
			"tokenHeader": object{"type": "apiKey", "in": "header", "name": token.Header, "description": "The same token, if a proxy needs the header Authorization for its password"},
			"tokenInURL":  object{"type": "apiKey", "in": "query", "name": "token", "description": "For clients that can be given only a URL"},
		}},
	})
}
