"""Pure code that parses ingress-nginx annotations and renders nginx directives, with one module per topic.

An annotation reaches nginx's configuration in these steps:

1. supported.py says whether it is supported, ignored or refused. access_control.py decides when a route must stay
   closed because the annotation cannot be honoured.
2. The topic's module, such as cors.py, parses it with a `AnnotationReader` (reader.py) and validates all text that
   ends up in the configuration, so that the author of an Ingress cannot inject a directive.
3. options.py collects an Ingress's settings as `Options`, and parses those that have no module of their own.
4. routes.py, in the parent directory, merges all Ingresses of a host and attaches the options to locations.
5. nginx_location.py and nginx_config.py render them, using the directives from the topic's module if it has any.
"""
