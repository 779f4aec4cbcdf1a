"""Build the components of an API server and wire them together. No other module knows all of them."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from argosy._base.host import Host
from argosy._base.optional_dependencies import require_tracing_extra
from argosy._kube import versions
from argosy._kube.kinds.kind import Kind
from argosy._servers.daemon.counted_http import InstrumentedHttpClient
from argosy._wire.http_pool import PooledHttpClient
from argosy._wire.rpc import Network, Tls
from argosy.control_plane.apiserver.access.audit import auditor as auditors
from argosy.control_plane.apiserver.access.audit.auditor import Auditor
from argosy.control_plane.apiserver.access.auth import modes, static_tokens
from argosy.control_plane.apiserver.access.auth.authentication import Authenticator
from argosy.control_plane.apiserver.access.auth.authorization import AuthorizerChain
from argosy.control_plane.apiserver.access.auth.bootstrap_tokens import BootstrapTokenAuthenticator
from argosy.control_plane.apiserver.access.auth.rbac import RbacAuthorizer
from argosy.control_plane.apiserver.access.auth.refusals import RefusalLog
from argosy.control_plane.apiserver.access.auth.signing_keys import LocalSigner, Signer
from argosy.control_plane.apiserver.access.auth.tokens import ServiceAccountTokens
from argosy.control_plane.apiserver.access.flow.control import FlowControl
from argosy.control_plane.apiserver.access.metrics import ApiServerMetrics, bookmark_metrics, object_count_metrics
from argosy.control_plane.apiserver.background.aggregation import api_services as aggregated
from argosy.control_plane.apiserver.background.aggregation.manager import AggregationLayer
from argosy.control_plane.apiserver.background.crd_controller import CrdController
from argosy.control_plane.apiserver.config import Config
from argosy.control_plane.apiserver.pipeline.admission import order
from argosy.control_plane.apiserver.pipeline.admission.chain import AdmissionChain
from argosy.control_plane.apiserver.pipeline.admission.metrics import AdmissionMetrics
from argosy.control_plane.apiserver.pipeline.allocate.addresses import ServiceIpPool
from argosy.control_plane.apiserver.pipeline.allocate.services import ServiceAllocator
from argosy.control_plane.apiserver.pipeline.crd.conversion import WebhookConverterFactory
from argosy.control_plane.apiserver.pipeline.pipeline import RequestPipeline
from argosy.control_plane.apiserver.pipeline.subresources import (
    approval,
    binding,
    ephemeral_containers,
    eviction,
    finalize,
    resize,
    scale,
)
from argosy.control_plane.apiserver.pipeline.subresources.dispatch import SubresourceDispatcher
from argosy.control_plane.apiserver.pipeline.subresources.token import TokenRequestHandler
from argosy.control_plane.apiserver.pipeline.verbs.context import HandlerContext
from argosy.control_plane.apiserver.pipeline.virtual.access_reviews import AccessReviewHandler
from argosy.control_plane.apiserver.pipeline.virtual.component_status import ComponentStatusHandler
from argosy.control_plane.apiserver.pipeline.virtual.identity_reviews import IdentityReviewHandler
from argosy.control_plane.apiserver.pipeline.virtual.virtual_kinds import VirtualResourceDispatcher
from argosy.control_plane.apiserver.pipeline.webhook_client import WebhookClient
from argosy.control_plane.apiserver.state.cache.feeder import CacheFeeder
from argosy.control_plane.apiserver.state.identity import server_id
from argosy.control_plane.apiserver.state.resources import ResourceRegistry
from argosy.control_plane.apiserver.state.service_endpoints import ServiceResolver
from argosy.control_plane.apiserver.state.storage.encryption.transformer import EncryptionTransformer
from argosy.control_plane.apiserver.state.storage.endpoints_file import EndpointsFile
from argosy.control_plane.apiserver.state.storage.etcd import EtcdClient
from argosy.control_plane.apiserver.state.storage.keys import REFUSALS_PREFIX, REGISTRY_PREFIX
from argosy.control_plane.apiserver.state.storage.leases import LeasePool
from argosy.control_plane.apiserver.state.storage.members import EtcdMemberSyncer
from argosy.control_plane.apiserver.state.storage.store import EtcdStorage
from argosy.control_plane.apiserver.types.schema.catalog import DefinitionCatalog
from argosy.control_plane.apiserver.types.schema.schemas import SchemaRegistry

if TYPE_CHECKING:
    from argosy._servers.daemon.tracing import Tracer
    from argosy.control_plane.apiserver.access.auth.external_signer import ExternalSigner

EVENTS_KEY_PREFIX = REGISTRY_PREFIX + "events/"


@dataclass(kw_only=True)
class ServerComponents:
    """The components that the HTTP and gRPC front ends and the background tasks of one server share."""

    encryption: EncryptionTransformer
    store: EtcdStorage
    etcd_members: EtcdMemberSyncer
    feeder: CacheFeeder
    resources: ResourceRegistry
    catalog: DefinitionCatalog
    allocator: ServiceAllocator
    authorization: AuthorizerChain
    refusals: RefusalLog
    authentication: Authenticator
    tokens: ServiceAccountTokens | None
    webhooks: WebhookClient
    aggregation: AggregationLayer
    pipeline: RequestPipeline
    metrics: ApiServerMetrics
    kinds: tuple[Kind, ...]
    crd_controller: CrdController
    http: PooledHttpClient
    auditor: Auditor | None
    healthy: bool = False

    @property
    def tracer(self) -> Tracer | None:
        """The tracer that requests and their webhook calls share, or None if tracing is off."""
        return self.webhooks.tracer


def build_components(
    config: Config, host: Host, network: Network, http: PooledHttpClient, kinds: Iterable[Kind]
) -> ServerComponents:
    """Build all components. Raises OSError or ValueError if a configured file is unreadable or invalid."""
    listed = tuple(kinds)
    encryption = _encryption(config, host, network, listed)
    store = _store(config, host, network, encryption)
    members, resources = _members(config, store), ResourceRegistry(listed)
    feeder = _feeder(store, resources)
    service_ips = ServiceIpPool(config.service_cidr, resources, host)
    allocator = ServiceAllocator(service_ips, config.node_port_range, host.rng)
    feeder.add_key_set(allocator.ports)
    schemas = SchemaRegistry(catalog := DefinitionCatalog.load(listed))
    rbac, refusals = RbacAuthorizer(resources), RefusalLog(store, host)
    authorization = AuthorizerChain(modes.build_authorizers(config.authorization_mode, resources, rbac), refusals.add)
    tokens, external_signer = _tokens(config, host, network, resources)
    authentication = _authentication(config, host, resources, tokens, http, external_signer=external_signer)
    endpoints = ServiceResolver(resources, host.rng)
    counted = InstrumentedHttpClient(http, host.clock)
    webhooks = WebhookClient(counted, endpoints, host.clock, _tracer(config, host, network))
    admitted = AdmissionMetrics(host.clock)
    plugins = order.build_admission_plugins(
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
    context = HandlerContext(
        host=host,
        store=store,
        feeder=feeder,
        resources=resources,
        schemas=schemas,
        admission=AdmissionChain(plugins, admitted),
        allocator=allocator,
        authorization=authorization,
        upstream_timing=config.upstream_timing,
    )
    reviews, identity = AccessReviewHandler(authorization, rbac), IdentityReviewHandler(host, authentication)
    virtual = _virtual_kinds(context, reviews, identity, members)
    flows = FlowControl(resources, config.max_requests_inflight + config.max_mutating_requests_inflight)
    pipeline = RequestPipeline(context, authorization, _subresources(config, tokens), virtual, flows)
    aggregation = AggregationLayer.from_config(config, resources, counted, endpoints, host.clock)
    metrics = _metrics(pipeline, counted, aggregation, admitted, encryption, auth=authentication, config=config)
    return ServerComponents(
        encryption=encryption,
        store=store,
        etcd_members=members,
        feeder=feeder,
        resources=resources,
        catalog=catalog,
        allocator=allocator,
        authorization=authorization,
        refusals=refusals,
        authentication=authentication,
        tokens=tokens,
        webhooks=webhooks,
        aggregation=aggregation,
        pipeline=pipeline,
        metrics=metrics,
        kinds=tuple(kind for kind in listed if versions.current().serves(kind.group, kind.plural)),
        crd_controller=CrdController(pipeline, WebhookConverterFactory(webhooks, host.rng)),
        http=http,
        auditor=auditors.build_auditor(config, host, metrics.audit),
    )


def _tracer(config: Config, host: Host, network: Network) -> Tracer | None:
    if not config.tracing_config_file:
        return None
    if not versions.is_enabled("APIServerTracing"):
        raise ValueError("--tracing-config-file requires the feature gate APIServerTracing; enable it")
    require_tracing_extra()
    from argosy._base.config_file.tracing import read_file
    from argosy._servers.daemon.tracing import Tracer

    resource = {"service.name": "apiserver", "service.instance.id": server_id(config)}
    return Tracer(read_file(config.tracing_config_file), host, network, resource)


def _metrics(
    pipeline: RequestPipeline,
    counted: InstrumentedHttpClient,
    aggregation: AggregationLayer,
    admitted: AdmissionMetrics,
    encryption: EncryptionTransformer,
    *,
    auth: Authenticator,
    config: Config,
) -> ApiServerMetrics:
    resources, feeder = pipeline.context.resources, pipeline.context.feeder
    apis = resources.require(aggregated.APISERVICE_GROUP, aggregated.APISERVICE_RESOURCE).cache
    further = (
        counted.calls.metric_families,
        aggregation.metric_families,
        admitted.metric_families,
        encryption.metric_families,
        lambda: object_count_metrics(resources),
        lambda: bookmark_metrics(feeder),
        lambda: auth.oidc.metric_families(server_id(config)) if auth.oidc else [],
    )
    return ApiServerMetrics(
        pipeline.flow_control, pipeline.request_metrics, lambda: [entry.obj for entry in apis.entries()], further
    )


def _members(config: Config, store: EtcdStorage) -> EtcdMemberSyncer:
    file = EndpointsFile(config.etcd_members_file) if config.etcd_members_file else None
    return EtcdMemberSyncer(store.client.endpoints, file, enabled=config.etcd_follow_members)


def _authentication(
    config: Config,
    host: Host,
    resources: ResourceRegistry,
    tokens: ServiceAccountTokens | None,
    http: PooledHttpClient,
    *,
    external_signer: ExternalSigner | None,
) -> Authenticator:
    listed = static_tokens.read_token_file(config.token_auth_file) if config.token_auth_file else {}
    anonymous = config.anonymous_auth
    paths: frozenset[str] = frozenset()
    bootstrap = BootstrapTokenAuthenticator(host.clock, resources)
    oidc = None
    if config.authentication_config or config.oidc_issuer_url or config.oidc_client_id:
        from argosy.control_plane.apiserver.access.auth.oidc import OidcAuthenticator
        from argosy.control_plane.apiserver.access.auth.oidc_config import read_anonymous

        oidc = OidcAuthenticator(config, http, host.clock)
        anonymous, paths = read_anonymous(config)
    anonymous = modes.allows_anonymous(config.authorization_mode, anonymous)
    return Authenticator(
        tokens,
        bootstrap,
        listed,
        config.audiences,
        anonymous=anonymous,
        anonymous_paths=paths,
        oidc=oidc,
        external_signer=external_signer,
    )


def _subresources(config: Config, tokens: ServiceAccountTokens | None) -> SubresourceDispatcher:
    token_requests = TokenRequestHandler(
        tokens, int(config.service_account_max_token_expiration), config.service_account_extend_token_expiration
    )
    return SubresourceDispatcher(
        {
            ("*", "*", "scale"): scale.serve_scale,
            ("", "pods", "binding"): binding.bind_pod,
            ("", "pods", "eviction"): eviction.evict_pod,
            ("", "pods", "ephemeralcontainers"): ephemeral_containers.serve_ephemeral_containers,
            ("", "pods", "resize"): resize.serve_pod_resize,
            ("", "namespaces", "finalize"): finalize.serve_namespace_finalize,
            ("", "serviceaccounts", "token"): token_requests.create,
            ("certificates.k8s.io", "certificatesigningrequests", "approval"): approval.serve_csr_approval,
        }
    )


def _virtual_kinds(
    context: HandlerContext, reviews: AccessReviewHandler, identity: IdentityReviewHandler, members: EtcdMemberSyncer
) -> VirtualResourceDispatcher:
    return VirtualResourceDispatcher(
        context.schemas,
        {
            "SubjectAccessReview": reviews.review_subject_access,
            "LocalSubjectAccessReview": reviews.review_subject_access,
            "SelfSubjectAccessReview": reviews.review_self_access,
            "SelfSubjectRulesReview": reviews.review_self_rules,
            "SelfSubjectReview": identity.review_self_subject,
            "TokenReview": identity.review_token,
            "Binding": binding.LegacyBindingHandler(context, context.resources).create,
        },
        {
            "ComponentStatus": ComponentStatusHandler(
                context.host.clock, context.resources, context.store.client, members
            ).get_or_list
        },
    )


def _encryption(config: Config, host: Host, network: Network, kinds: Iterable[Kind]) -> EncryptionTransformer:
    transformer = EncryptionTransformer(
        host,
        network,
        config.encryption_provider_config,
        [kind.plural for kind in kinds if not kind.group],
        config.encryption_provider_config_automatic_reload,
    )
    transformer.load_config()
    return transformer


def _feeder(store: EtcdStorage, resources: ResourceRegistry) -> CacheFeeder:
    """Return a CacheFeeder, which fills the watch caches from etcd, with every resource's cache added to it."""
    feeder = CacheFeeder(store)
    for cache in resources.caches():
        feeder.add_cache(cache)
    return feeder


def _store(config: Config, host: Host, network: Network, encryption: EncryptionTransformer) -> EtcdStorage:
    tls = Tls.load(config.etcd_ca, config.etcd_certificate, config.etcd_key) if config.etcd_ca else None
    client = EtcdClient(network, config.etcd_servers, tls)
    events = LeasePool(client, host.clock, config.event_ttl_s)
    writer_name = f"{config.advertise_address} {config.listen} {config.listen_grpc} {host.clock.now()}"
    return EtcdStorage(client, encryption, {EVENTS_KEY_PREFIX: events, REFUSALS_PREFIX: events}, writer_name)


def _tokens(
    config: Config, host: Host, network: Network, resources: ResourceRegistry
) -> tuple[ServiceAccountTokens | None, ExternalSigner | None]:
    """Return the issuer of ServiceAccount tokens, if there is one, and its signer if that is external."""
    signer: Signer
    external = None
    if path := config.service_account_signing_endpoint:
        from argosy.control_plane.apiserver.access.auth.external_signer import ExternalSigner

        if not versions.is_enabled("ExternalServiceAccountTokenSigner"):
            raise ValueError("--service-account-signing-endpoint needs the gate ExternalServiceAccountTokenSigner")
        signer = external = ExternalSigner(network.dial(f"unix:{path}"), host.clock)
    elif config.service_account_key:
        with open(config.service_account_key, "rb") as file:
            signer = LocalSigner(file.read())
    else:
        return None, None
    return ServiceAccountTokens(host, resources, signer, config.service_account_issuer, config.audiences), external
