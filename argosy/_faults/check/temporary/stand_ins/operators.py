"""Lists the kinds whose operators are known to run an application's pods.

A field's name proves nothing: the `replicas` of a KafkaTopic are copies of partitions. An object of any other kind
without a controller is only reported as not covered.
"""

from typing import Final

_KINDS_BY_GROUP: Final = {
    # Workloads
    "apps.kruise.io": "CloneSet DaemonSet StatefulSet UnitedDeployment",
    "apps.openshift.io": "DeploymentConfig",
    "argoproj.io": "Rollout",
    "flink.apache.org": "FlinkDeployment",
    "leaderworkerset.x-k8s.io": "LeaderWorkerSet",
    "ray.io": "RayCluster RayService",
    "serving.knative.dev": "Configuration Service",
    "serving.kserve.io": "InferenceService",
    # Databases
    "acid.zalan.do": "postgresql",
    "cassandra.datastax.com": "CassandraDatacenter",
    "clickhouse.altinity.com": "ClickHouseInstallation",
    "couchbase.com": "CouchbaseCluster",
    "crdb.cockroachlabs.com": "CrdbCluster",
    "k8s.mariadb.com": "MariaDB MaxScale",
    "k8ssandra.io": "K8ssandraCluster",
    "kubedb.com": "Elasticsearch MariaDB MongoDB MySQL Postgres Redis",
    "moco.cybozu.com": "MySQLCluster",
    "mongodb.com": "MongoDB",
    "mongodbcommunity.mongodb.com": "MongoDBCommunity",
    "mysql.oracle.com": "InnoDBCluster",
    "pgv2.percona.com": "PerconaPGCluster",
    "pingcap.com": "TidbCluster",
    "planetscale.com": "VitessCluster",
    "postgres-operator.crunchydata.com": "PostgresCluster",
    "postgresql.cnpg.io": "Cluster Pooler",
    "ps.percona.com": "PerconaServerMySQL",
    "psmdb.percona.com": "PerconaServerMongoDB",
    "pxc.percona.com": "PerconaXtraDBCluster",
    "scylla.scylladb.com": "ScyllaCluster",
    "stackgres.io": "SGCluster",
    # Caches, brokers and search
    "app.redislabs.com": "RedisEnterpriseCluster",
    "broker.amq.io": "ActiveMQArtemis",
    "cluster.redpanda.com": "Redpanda",
    "databases.spotahome.com": "RedisFailover",
    "dragonflydb.io": "Dragonfly",
    "elasticsearch.k8s.elastic.co": "Elasticsearch",
    "hazelcast.com": "Hazelcast",
    "infinispan.org": "Infinispan",
    "kafka.strimzi.io": "Kafka KafkaBridge KafkaConnect KafkaMirrorMaker2 KafkaNodePool",
    "kibana.k8s.elastic.co": "Kibana",
    "opensearch.opster.io": "OpenSearchCluster",
    "platform.confluent.io": "Connect Kafka SchemaRegistry Zookeeper",
    "rabbitmq.com": "RabbitmqCluster",
    "redis.redis.opstreelabs.in": "Redis RedisCluster RedisReplication RedisSentinel",
    "solr.apache.org": "SolrCloud",
    "zookeeper.pravega.io": "ZookeeperCluster",
    # Other servers
    "grafana.integreatly.org": "Grafana",
    "k8s.keycloak.org": "Keycloak",
    "minio.min.io": "Tenant",
    "monitoring.coreos.com": "Alertmanager Prometheus ThanosRuler",
}
KINDS_WITH_PODS: Final = frozenset(
    (group, kind) for group, kinds in _KINDS_BY_GROUP.items() for kind in kinds.split()
)
