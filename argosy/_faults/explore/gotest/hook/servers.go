package argosyhook

import (
	"bytes"
	"fmt"
	"io/ioutil"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"sync"
)

var (
	portFlag    = regexp.MustCompile(`(?m)^--?secure-port[=\n](.*)$`)
	addressFlag = regexp.MustCompile(`(?m)^--?bind-address[=\n](.*)$`)
)

// findServer returns the process ID of this run's kube-apiserver at a URL, or "" if something else serves it.
// Our kube-apiserver script writes its arguments to a file that is named after its process ID.
func findServer(target *url.URL) string {
	files, _ := ioutil.ReadDir(plan.Servers)
	for _, file := range files {
		arguments, _ := ioutil.ReadFile(filepath.Join(plan.Servers, file.Name()))
		isThere := readFlag(portFlag, arguments, "6443") == target.Port() &&
			normalize(readFlag(addressFlag, arguments, "localhost")) == normalize(target.Hostname())
		if _, err := os.Stat("/proc/" + file.Name()); isThere && err == nil {
			return file.Name()
		}
	}
	return ""
}

func readFlag(flag *regexp.Regexp, arguments []byte, value string) string {
	for _, match := range flag.FindAllSubmatch(arguments, -1) {
		value = string(match[1])
	}
	return value
}

func normalize(host string) string {
	if host == "localhost" || host == "0.0.0.0" {
		return "127.0.0.1"
	}
	return host
}

var (
	installLock sync.Mutex
	installed   = map[string]bool{}
)

// install creates the plan's ApiFault once in each server, with the credentials of the manager's request.
func install(server string, next http.RoundTripper, model *http.Request) error {
	installLock.Lock()
	defer installLock.Unlock()
	if installed[server] {
		return nil
	}
	address := model.URL.Scheme + "://" + model.URL.Host + "/apis/chaos.argosy.dev/v1alpha1/apifaults"
	request, err := http.NewRequest("POST", address, bytes.NewReader(plan.ApiFault))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	if credentials := model.Header.Get("Authorization"); credentials != "" {
		request.Header.Set("Authorization", credentials)
	}
	response, err := next.RoundTrip(cloneAsSeen(request))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	// A server that the suite has restarted still has the fault.
	if body, _ := ioutil.ReadAll(response.Body); response.StatusCode != 201 && response.StatusCode != 409 {
		return fmt.Errorf("%s: %s", response.Status, bytes.TrimSpace(body))
	}
	installed[server] = true
	return nil
}
