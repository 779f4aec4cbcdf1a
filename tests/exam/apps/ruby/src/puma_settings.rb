port 8080
threads 6, 6
persistent_timeout 75 # This is longer than the ingress keeps an idle connection.
raise_exception_on_sigterm false
