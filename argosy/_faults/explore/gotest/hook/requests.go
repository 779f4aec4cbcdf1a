package argosyhook

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"io/ioutil"
	"net/http"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
)

type call struct{ verb, resource, namespace, name string }

func (c call) key() string { return c.verb + " " + c.resource }

// seen is a context key. A manager or client that is made from a manager's config has our transport twice.
type seen struct{}

func cloneAsSeen(request *http.Request) *http.Request {
	return request.Clone(context.WithValue(request.Context(), seen{}, true))
}

var (
	apiPath = regexp.MustCompile(`^/(?:api|apis/([^/]+))/[^/]+/(.+)$`)
	verbs   = map[string]string{"POST": "create", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}
	// Events may be dropped, reviews store nothing, and faults do not apply to streams.
	exempt = regexp.MustCompile(
		`^events(\.events\.k8s\.io)?$|\.(authentication|authorization)\.k8s\.io$|/(token|exec|attach|portforward|proxy)$`)
	exemptException = ".rbac.authorization.k8s.io"
)

// describe returns what a request does, and whether it is a write or watch that may get a fault.
func describe(request *http.Request) (call, bool) {
	result := call{verb: verbs[request.Method]}
	query := request.URL.Query()
	if watch := query.Get("watch"); watch == "true" || watch == "1" {
		result.verb = "watch"
	}
	match := apiPath.FindStringSubmatch(request.URL.Path)
	if match == nil || result.verb == "" || query.Get("dryRun") != "" {
		return result, false
	}
	parts := strings.Split(strings.Trim(match[2], "/"), "/")
	if len(parts) > 2 && parts[0] == "namespaces" && parts[2] != "status" && parts[2] != "finalize" {
		result.namespace, parts = parts[1], parts[2:]
	}
	result.resource = strings.TrimSuffix(parts[0]+"."+match[1], ".")
	if len(parts) > 2 {
		result.resource += "/" + parts[2]
	}
	if len(parts) > 1 {
		result.name = parts[1]
	} else if result.verb == "delete" {
		result.verb = "deletecollection"
	} else if result.verb == "create" {
		result.name = readName(request)
	}
	return result, !exempt.MatchString(result.resource) || strings.HasSuffix(result.resource, exemptException)
}

// readName returns the name or generateName of the object in a request's body, which is JSON or protobuf.
func readName(request *http.Request) string {
	if request.GetBody == nil {
		return ""
	}
	reader, err := request.GetBody()
	if err != nil {
		return ""
	}
	defer reader.Close()
	body, _ := ioutil.ReadAll(reader)
	var object struct {
		Metadata struct{ Name, GenerateName string }
	}
	if strings.HasPrefix(string(body), "k8s\x00") {
		metadata := protobufField(protobufField(body[4:], 2), 1)
		object.Metadata.Name = string(protobufField(metadata, 1))
		object.Metadata.GenerateName = string(protobufField(metadata, 2))
	} else if json.Unmarshal(body, &object) != nil {
		return ""
	}
	if object.Metadata.Name != "" {
		return object.Metadata.Name
	}
	return object.Metadata.GenerateName
}

// protobufField returns a field of a message in which it and all earlier fields are length-delimited.
func protobufField(message []byte, number byte) []byte {
	for len(message) > 1 && message[0]&7 == 2 {
		length, size := binary.Uvarint(message[1:])
		if size <= 0 || length > uint64(len(message)-1-size) {
			break
		}
		end := 1 + size + int(length)
		if message[0]>>3 == number {
			return message[1+size : end]
		}
		message = message[end:]
	}
	return nil
}

var (
	// A failed write of a webhook fails the test's own request, and one of leader election ends the manager.
	otherFrame = regexp.MustCompile(
		`(?m)^(testing\.tRunner\(|main\.main\(|github\.com/onsi/ginkgo/v2/internal\.\(\*Suite\)\.runNode|` +
			`sigs\.k8s\.io/controller-runtime/pkg/webhook|k8s\.io/client-go/tools/leaderelection)`)
	testPackage  = regexp.MustCompile(`test|e2e|integration`)
	managerFrame = regexp.MustCompile(
		`(?m)^(created by sigs\.k8s\.io/controller-runtime[./]|sigs\.k8s\.io/controller-runtime[./]\S*\bStart\b)`)
)

// isFromManager returns whether this goroutine descends from a manager. Many tests borrow the manager's client, also
// in goroutines of their own. GODEBUG=tracebackancestors adds the ancestors to the stack trace.
func isFromManager(hasManagersClient bool) bool {
	stack := string(debug.Stack())
	own := strings.SplitN(stack, "[originating from goroutine", 2)[0]
	return !otherFrame.MatchString(own) && (managerFrame.MatchString(stack) || (hasManagersClient && isInController()))
}

// isInController returns whether the project's controller is on the stack. Some suites give it the manager's client
// but start its loop themselves.
func isInController() bool {
	// In a package such as test/integration, even the files without _test in their names are tests.
	hasOnlyTests := testPackage.MatchString(strings.TrimPrefix(plan.Package, plan.Module))
	for _, caller := range listCallers() {
		isTested := strings.HasPrefix(caller.Function, plan.Package+".") && !strings.HasSuffix(caller.File, "_test.go")
		if (isTested && !hasOnlyTests) || strings.HasSuffix(strings.ToLower(caller.Function), ".reconcile") {
			return true
		}
	}
	return false
}

type caller struct {
	Function string `json:"function"`
	File     string `json:"file"`
	Line     int    `json:"line"`
}

// listCallers returns the project's functions on the stack, innermost first.
func listCallers() []caller {
	counters := make([]uintptr, 128)
	frames := runtime.CallersFrames(counters[:runtime.Callers(0, counters)])
	callers := []caller{}
	for hasMore := true; hasMore; {
		var frame runtime.Frame
		frame, hasMore = frames.Next()
		// The linker escapes the dots in the last part of a package's path.
		function := strings.Replace(frame.Function, "%2e", ".", -1)
		if strings.HasPrefix(function, plan.Module) && !strings.HasPrefix(function, plan.Module+"/argosyhook.") {
			callers = append(callers, caller{function, frame.File, frame.Line})
		}
	}
	return callers
}
