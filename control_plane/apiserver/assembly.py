"""Build the components of an API server and wire them together. No other module knows all of them."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from argosy.control_plane.apiserver.access.audit import auditor as auditors
from argosy.control_plane.apiserver.access.audit.auditor import Auditor
from argosy.control_plane.apiserver.access.auth import modes, static_tokens
from argosy.control_plane.apiserver.access.auth.authentication import Authentication
from argosy.control_plane.apiserver.access.auth.authorization import Authorization
from argosy.control_plane.apiserver.access.auth.bootstrap_tokens import BootstrapTokens
from argosy.control_plane.apiserver.access.auth.rbac import Rbac
from argosy.control_plane.apiserver.access.auth.tokens import Tokens
from argosy.control_plane.apiserver.access.flow.control import FlowControl
from argosy.control_plane.apiserver.access.metrics import Metrics, bookmarks, stored_objects
from argosy.control_plane.apiserver.background.aggregation import api_services as aggregated
from argosy.control_plane.apiserver.background.aggregation.manager import Aggregation
from argosy.control_plane.apiserver.background.definitions import CustomResources
from argosy.control_plane.apiserver.config import Config
from argosy.control_plane.apiserver.pipeline.admission import order
from argosy.control_plane.apiserver.pipeline.admission.chain import Chain
from argosy.control_plane.apiserver.pipeline.admission.metrics import AdmissionMetrics
from argosy.control_plane.apiserver.pipeline.allocate.addresses import Addresses
from argosy.control_plane.apiserver.pipeline.allocate.services import ServiceAllocator
from argosy.control_plane.apiserver.pipeline.crd.conversion import Conversions
from argosy.control_plane.apiserver.pipeline.pipeline import Pipeline
from argosy.control_plane.apiserver.pipeline.subresources import (
    approval,
    binding,
    ephemeral_containers,
    eviction,
    finalize,
    resize,
    scale,
)
from argosy.control_plane.apiserver.pipeline.subresources.dispatch import Subresources
from argosy.control_plane.apiserver.pipeline.subresources.token import TokenRequests
from argosy.control_plane.apiserver.pipeline.verbs.context import Context
from argosy.control_plane.apiserver.pipeline.virtual.access_reviews import AccessReviews
from argosy.control_plane.apiserver.pipeline.virtual.component_status import ComponentStatuses
from argosy.control_plane.apiserver.pipeline.virtual.identity_reviews import IdentityReviews
from argosy.control_plane.apiserver.pipeline.virtual.virtual_kinds import VirtualKinds
from argosy.control_plane.apiserver.pipeline.webhook_client import WebhookClient
from argosy.control_plane.apiserver.state.cache.feeder import Feeder
from argosy.control_plane.apiserver.state.resources import Resources
from argosy.control_plane.apiserver.state.service_endpoints import ServiceEndpoints
from argosy.control_plane.apiserver.state.storage.encryption.transformer import Transformer
from argosy.control_plane.apiserver.state.storage.endpoints_file import EndpointsFile
from argosy.control_plane.apiserver.state.storage.etcd import EtcdClient
from argosy.control_plane.apiserver.state.storage.leases import LeasePool
from argosy.control_plane.apiserver.state.storage.members import Members
from argosy.control_plane.apiserver.state.storage.store import ROOT, Store
from argosy.control_plane.apiserver.types.schema.catalog import Catalog
from argosy.control_plane.apiserver.types.schema.schemas import Schemas
from argosy.daemon.counted_http import CountedHttp
from argosy.host import Host
from argosy.kinds.kind import Kind
from argosy.wire.http_pool import PooledHttp
from argosy.wire.rpc import Network, Tls

EVENTS = ROOT + "events/"


@dataclass(kw_only=True)
class Parts:
    """The components that the HTTP and gRPC front ends and the background tasks of one server share."""

    encryption: Transformer
    store: Store
    members: Members
    feeder: Feeder
    resources: Resources
    catalog: Catalog
    allocator: ServiceAllocator
    authorization: Authorization
    authentication: Authentication
    tokens: Tokens | None
    aggregation: Aggregation
    pipeline: Pipeline
    metrics: Metrics
    kinds: tuple[Kind, ...]
    custom: CustomResources
    http: PooledHttp
    auditor: Auditor | None
    healthy: bool = False


def assemble(config: Config, host: Host, network: Network, http: PooledHttp, kinds: Iterable[Kind]) -> Parts:
    """Build all components. Raises OSError or ValueError if a configured file is unreadable or invalid."""
    listed = tuple(kinds)
    encryption = _encryption(config, host, network, listed)
    store = _store(config, host, network, encryption)
    members = _members(config, store)
    resources = Resources(listed)
    feeder = Feeder(store)
    for cache in resources.caches():
        feeder.add(cache)
    allocator = ServiceAllocator(Addresses(config.service_cidr, resources, host), config.node_port_range, host.rng)
    feeder.add_set(allocator.ports)
    catalog = Catalog.load(listed)
    schemas = Schemas(catalog)
    rbac = Rbac(resources)
    authorization = Authorization(modes.authorizers(config.authorization_mode, resources, rbac))
    tokens = _tokens(config, host, resources)
    authentication = _authentication(config, host, resources, tokens)
    endpoints = ServiceEndpoints(resources, host.rng)
    counted = CountedHttp(http, host.clock)
    webhooks = WebhookClient(counted, endpoints, host.clock)
    admitted = AdmissionMetrics(host.clock)
    plugins = order.plugins(
        config,
        host,
        store=store,
        resources=resources,
        rbac=rbac,
        authorization=authorization,
        schemas=schemas,
        webhooks=webhooks,
        metrics=admitted,
    )
    context = Context(
        host=host,
        store=store,
        feeder=feeder,
        resources=resources,
        schemas=schemas,
        admission=Chain(plugins, admitted),
        allocator=allocator,
        authorization=authorization,
    )
    reviews, identity = AccessReviews(authorization, rbac), IdentityReviews(host, authentication)
    virtual = _virtual_kinds(context, reviews, identity, members)
    flows = FlowControl(resources, config.max_requests_inflight + config.max_mutating_requests_inflight)
    pipeline = Pipeline(context, authorization, _subresources(tokens), virtual, flows)
    aggregation = Aggregation.make(config, resources, counted, endpoints, host.clock)
    metrics = _metrics(pipeline, counted, aggregation, admitted, encryption)
    return Parts(
        encryption=encryption,
        store=store,
        members=members,
        feeder=feeder,
        resources=resources,
        catalog=catalog,
        allocator=allocator,
        authorization=authorization,
        authentication=authentication,
        tokens=tokens,
        aggregation=aggregation,
        pipeline=pipeline,
        metrics=metrics,
        kinds=listed,
        custom=CustomResources(pipeline, Conversions(webhooks, host.rng)),
        http=http,
        auditor=auditors.make(config, host, metrics.audit),
    )


def _metrics(
    pipeline: Pipeline,
    counted: CountedHttp,
    aggregation: Aggregation,
    admitted: AdmissionMetrics,
    encryption: Transformer,
) -> Metrics:
    resources, feeder = pipeline.context.resources, pipeline.context.feeder
    apis = resources.require(aggregated.GROUP, aggregated.PLURAL).cache
    further = (
        counted.calls.families,
        aggregation.families,
        admitted.families,
        encryption.families,
        lambda: stored_objects(resources),
        lambda: bookmarks(feeder),
    )
    return Metrics(pipeline.flows, pipeline.served, lambda: [entry.obj for entry in apis.entries()], further)


def _members(config: Config, store: Store) -> Members:
    file = EndpointsFile(config.etcd_members_file) if config.etcd_members_file else None
    return Members(store.client.endpoints, file, follows=config.etcd_follow_members)


def _authentication(config: Config, host: Host, resources: Resources, tokens: Tokens | None) -> Authentication:
    listed = static_tokens.read(config.token_auth_file) if config.token_auth_file else {}
    anonymous = modes.answers_anonymous(config.authorization_mode, config.anonymous_auth)
    bootstrap = BootstrapTokens(host.clock, resources)
    return Authentication(tokens, bootstrap, listed, config.audiences, anonymous=anonymous)


def _subresources(tokens: Tokens | None) -> Subresources:
    return Subresources(
        {
            ("*", "*", "scale"): scale.scale,
            ("", "pods", "binding"): binding.bind,
            ("", "pods", "eviction"): eviction.evict,
            ("", "pods", "ephemeralcontainers"): ephemeral_containers.ephemeral_containers,
            ("", "pods", "resize"): resize.resize,
            ("", "namespaces", "finalize"): finalize.finalize,
            ("", "serviceaccounts", "token"): TokenRequests(tokens).create,
            ("certificates.k8s.io", "certificatesigningrequests", "approval"): approval.approval,
        }
    )


def _virtual_kinds(
    context: Context, reviews: AccessReviews, identity: IdentityReviews, members: Members
) -> VirtualKinds:
    return VirtualKinds(
        context.schemas,
        {
            "SubjectAccessReview": reviews.subject,
            "LocalSubjectAccessReview": reviews.subject,
            "SelfSubjectAccessReview": reviews.own,
            "SelfSubjectRulesReview": reviews.rules,
            "SelfSubjectReview": identity.myself,
            "TokenReview": identity.token,
            "Binding": binding.Bindings(context, context.resources).create,
        },
        {
            "ComponentStatus": ComponentStatuses(
                context.host.clock, context.resources, context.store.client, members
            ).read
        },
    )


def _encryption(config: Config, host: Host, network: Network, kinds: Iterable[Kind]) -> Transformer:
    transformer = Transformer(
        host,
        network,
        config.encryption_provider_config,
        [kind.plural for kind in kinds if not kind.group],
        config.encryption_provider_config_automatic_reload,
    )
    transformer.load()
    return transformer


def _store(config: Config, host: Host, network: Network, encryption: Transformer) -> Store:
    tls = Tls.load(config.etcd_ca, config.etcd_certificate, config.etcd_key) if config.etcd_ca else None
    client = EtcdClient(network, config.etcd_servers, tls)
    events = LeasePool(client, host.clock, config.event_ttl_s)
    return Store(client, encryption, {EVENTS: events})


def _tokens(config: Config, host: Host, resources: Resources) -> Tokens | None:
    if not config.service_account_key:
        return None
    with open(config.service_account_key, "rb") as file:
        pem = file.read()
    return Tokens(host, resources, pem, config.service_account_issuer, config.audiences)
