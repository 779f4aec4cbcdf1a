package argosyhook

import "github.com/onsi/ginkgo/v2"

// Ginkgo writes its own report only at the end, which a suite that panics or hangs never reaches.
func init() {
	if !isEnabled {
		return
	}
	texts := func(report ginkgo.SpecReport) []string {
		return append(append([]string{}, report.ContainerHierarchyTexts...), report.LeafNodeText)
	}
	ginkgo.ReportBeforeEach(func(report ginkgo.SpecReport) {
		emit("spec", event{"texts": texts(report), "state": "running"})
	})
	ginkgo.ReportAfterEach(func(report ginkgo.SpecReport) {
		text := report.Failure.Location.String() + ": " + report.Failure.Message + " " + report.Failure.ForwardedPanic
		emit("spec", event{"texts": texts(report), "state": report.State.String(), "text": text})
	})
}
