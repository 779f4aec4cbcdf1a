# These names make the service account's user name too long for a certificate.
namespace: guestbook-system
namePrefix: guestbook-
resources: [objects.yaml]
