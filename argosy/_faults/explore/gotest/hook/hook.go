// Package argosyhook is added to a suite with `go test -overlay`, so that no file of the project changes.
//
// It chooses the manager's requests that get a fault and marks their User-Agent, which an ApiFault selects. It uses
// only the standard library and the language of Go 1.13, because it is compiled as part of the project's module.
package argosyhook

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"sync"
	"sync/atomic"
)

const mark = "argosy-fault"

// plan mirrors Plan in plans.py.
var plan struct {
	Fault, Verb, Resource    string
	Nth, Round, Rounds       int
	Module, Package, Servers string
	ApiFault                 json.RawMessage
}

// Some tests replace os.Stdout.
var stdout = os.Stdout

var isEnabled = json.Unmarshal([]byte(os.Getenv("ARGOSY_GO_TEST_PLAN")), &plan) == nil

type event map[string]interface{}

// emit prints an event among the suite's own output, which puts it in order with the tests and the controller's log.
func emit(kind string, fields event) {
	fields["event"] = kind
	line, _ := json.Marshal(fields)
	fmt.Fprintf(stdout, "\x16argosy %s\n", line)
}

// WrapManager adds our transport to the managers that the function in a variable makes.
func WrapManager(variable interface{}) { wrapConstructor(variable, true) }

// WrapClient does so for clients, because some suites give the controller their own client instead of the manager's.
func WrapClient(variable interface{}) { wrapConstructor(variable, false) }

// wrapConstructor replaces the function in a variable, which must take a *rest.Config first.
func wrapConstructor(variable interface{}, isManager bool) {
	if !isEnabled {
		return
	}
	target := reflect.ValueOf(variable).Elem()
	original := reflect.ValueOf(target.Interface())
	target.Set(reflect.MakeFunc(target.Type(), func(arguments []reflect.Value) []reflect.Value {
		if config := arguments[0]; !config.IsNil() {
			// Other clients are made from the original, which must stay as it is.
			arguments[0] = reflect.New(config.Type().Elem())
			arguments[0].Elem().Set(config.Elem())
			wrap := func(next http.RoundTripper) http.RoundTripper { return transport{next, isManager} }
			arguments[0].MethodByName("Wrap").Call([]reflect.Value{reflect.ValueOf(wrap)})
			if isManager {
				emit("manager", event{})
			}
		}
		return original.Call(arguments)
	}))
}

var lastID int64

type transport struct {
	next http.RoundTripper
	// isManagers is false for a client that the project made without a manager.
	isManagers bool
}

// WrappedRoundTripper lets client-go reach the underlying transport.
func (t transport) WrappedRoundTripper() http.RoundTripper { return t.next }

func (t transport) RoundTrip(request *http.Request) (*http.Response, error) {
	call, isRelevant := describe(request)
	if !isRelevant || request.Context().Value(seen{}) != nil || !isFromManager(t.isManagers) {
		return t.next.RoundTrip(request)
	}
	server := findServer(request.URL)
	if server == "" {
		emit("foreign", event{"text": request.URL.Host})
		return t.next.RoundTrip(request)
	}
	request = cloneAsSeen(request)
	position, isChosen := choose(call)
	if isChosen {
		if err := install(server, t.next, request); err != nil {
			emit("refused", event{"text": err.Error()})
			isChosen = false
		} else {
			// The field manager is the part before the first slash, so it stays the same.
			request.Header.Set("User-Agent", request.UserAgent()+"/"+mark)
		}
	}
	fields := event{"id": atomic.AddInt64(&lastID, 1), "verb": call.verb, "resource": call.resource,
		"namespace": call.namespace, "name": call.name, "nth": position}
	if isChosen {
		fields["callers"] = listCallers()
	}
	// A test can see a write's result, and end the process, before the manager has the response.
	// So the write is first reported with its expected outcome, which the second event replaces.
	if isLost := isChosen && plan.Fault == "lost-response"; call.verb != "watch" {
		fields["has_fired"], fields["is_applied"] = isLost, isLost || !isChosen
		emit("request", fields)
	}
	response, err := t.next.RoundTrip(request)
	code := 0
	if err == nil {
		code = response.StatusCode
	}
	expected := map[string]int{"error": 500, "lost-response": 0, "lag": 200}[plan.Fault]
	hasFired := isChosen && code == expected && request.Context().Err() == nil
	isApplied := code/100 == 2 || (hasFired && code == 0)
	record(call, position, isChosen && !hasFired, isApplied)
	fields["code"], fields["has_fired"], fields["is_applied"] = code, hasFired, isApplied
	emit("request", fields)
	return response, err
}

// A series has the writes with one verb to one resource.
type series struct {
	index int
	// applied counts only successful writes, because conflicts and retries vary between runs.
	applied int
	// hit has the positions whose fault has fired or is under way.
	hit map[int]bool
}

var (
	lock      sync.Mutex
	allSeries = map[string]*series{}
)

// choose returns a write's position in its series, from 1, and whether the request gets the fault.
func choose(call call) (int, bool) {
	isSelected := plan.Resource == "" || plan.Resource == call.resource
	if call.verb == "watch" {
		return 0, isSelected && plan.Fault == "lag"
	}
	lock.Lock()
	defer lock.Unlock()
	own := allSeries[call.key()]
	if own == nil {
		own = &series{index: len(allSeries), hit: map[int]bool{}}
		allSeries[call.key()] = own
	}
	position := own.applied + 1
	if plan.Fault == "" || plan.Fault == "lag" || !isSelected || (plan.Verb != "" && plan.Verb != call.verb) {
		return position, false
	}
	// Keep this equal to find_round in plans.py.
	isDue := position == plan.Nth || (plan.Nth == 0 && (2*own.index+position-1)%plan.Rounds == plan.Round)
	if !isDue || own.hit[position] {
		return position, false
	}
	own.hit[position] = true
	return position, true
}

func record(call call, position int, hasMissed, isApplied bool) {
	lock.Lock()
	defer lock.Unlock()
	if own := allSeries[call.key()]; own != nil {
		if hasMissed { // Only a write that succeeds can lose its response, so the next attempt gets the fault.
			delete(own.hit, position)
		}
		if isApplied {
			own.applied++
		}
	}
}
