// A shop of two stateless services: `shop front` gets what it shows from `shop prices`.
package main

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// A request that times out closes its connection, so a dead one costs one request.
var client = &http.Client{
	Timeout: 4 * time.Second,
	Transport: &http.Transport{
		DialContext:         (&net.Dialer{Timeout: 2 * time.Second, KeepAlive: 5 * time.Second}).DialContext,
		MaxIdleConnsPerHost: 4,
		IdleConnTimeout:     30 * time.Second,
	},
}

func items(writer http.ResponseWriter, request *http.Request) {
	call, err := http.NewRequestWithContext(request.Context(), http.MethodGet, os.Getenv("PRICES_URL"), nil)
	if err != nil {
		log.Fatal(err)
	}
	call.Header.Set("Authorization", "Bearer "+os.Getenv("TOKEN"))
	response, err := client.Do(call)
	if err != nil {
		log.Print(err)
		http.Error(writer, "unavailable", http.StatusServiceUnavailable)
		return
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		log.Print("prices: ", response.Status, " ", err)
		http.Error(writer, "unavailable", http.StatusServiceUnavailable)
		return
	}
	writer.Header().Set("Content-Type", "application/json")
	writer.Write(body)
}

func prices(writer http.ResponseWriter, request *http.Request) {
	if request.Header.Get("Authorization") != "Bearer "+os.Getenv("TOKEN") {
		http.Error(writer, "wrong token", http.StatusForbidden)
		return
	}
	io.WriteString(writer, `{"tea": 3, "coffee": 4}`)
}

func main() {
	http.HandleFunc("/healthz", func(writer http.ResponseWriter, _ *http.Request) { io.WriteString(writer, "ok") })
	if os.Args[1] == "front" {
		http.HandleFunc("/items", items)
	} else {
		http.HandleFunc("/prices", prices)
	}
	stopping, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	server := &http.Server{Addr: ":8080", ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 75 * time.Second}
	go func() {
		if err := server.ListenAndServe(); err != http.ErrServerClosed {
			log.Fatal(err)
		}
	}()
	<-stopping.Done()
	deadline, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := server.Shutdown(deadline); err != nil {
		log.Print(err)
	}
}
