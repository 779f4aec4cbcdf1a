# For each row of docs/reference/features.md, a test in CI that uses the feature through real processes.
# A value is FILE::TEST, relative to this directory, or the end of the path of a page that test_docs.py runs.
# tests/unit/test_features.py checks the list.

# Workloads and scheduling
Pods: pods/test_behaviours.py::test_pod_behaves_as_on_a_kubernetes_node
Deployment, ReplicaSet, ReplicationController: workloads/test_demo.py::test_rolling_update_loses_no_request
StatefulSet, DaemonSet, ControllerRevision: transcripts/workloads.md
Job, CronJob: workloads/test_jobs.py::test_cron_job_creates_jobs_that_complete
PodDisruptionBudget (PDB), PriorityClass:
  workloads/test_disruption.py::test_pdb_blocks_a_drain_until_disruption_is_allowed
ResourceQuota, LimitRange, Pod Security Standards: transcripts/workloads.md
Scheduler configuration: transcripts/scheduling.md
exec, attach, port-forward, logs, proxy: api/test_client_streams.py::test_exec_and_logs

# Nodes
Static pods: kubernetes/nodes.md
User namespaces: pods/test_on_the_node.py::test_pod_runs_in_a_user_namespace_or_not_at_all
Device plugins: cluster/test_resource_managers.py::test_container_gets_its_device_and_an_exclusive_cpu
Dynamic resource allocation (DRA): transcripts/devices.md
CPU, memory and topology managers:
  cluster/test_resource_managers.py::test_container_gets_its_device_and_an_exclusive_cpu
Images: pods/test_images.py::test_pull_through_an_authenticated_mirror
Node-pressure eviction, graceful node shutdown:
  faults/test_processes.py::test_full_node_disk_causes_disk_pressure_and_eviction
Container logs: pods/test_on_the_node.py::test_logs_are_where_collectors_expect_them

# Storage
PersistentVolume, PVC, StorageClass: pods/test_storage.py::test_data_survives_the_pod_and_is_deleted_with_the_pvc
CSI drivers: pods/test_csi.py::test_csi_volume_is_mounted_into_pods_and_unmounted
VolumeSnapshot: transcripts/snapshots.md
ConfigMap, Secret: pods/test_configuration.py::test_config_changes_update_mounted_files_but_not_environment
ClusterTrustBundle, PodCertificateRequest: pods/test_kubernetes_137.py::test_two_pods_complete_mutual_tls
Vault agent injector, sealed-secrets:
  api/test_secret_services.py::test_an_injected_agent_logs_in_as_its_pod_and_brings_the_secret

# Networking
Services: workloads/test_demo.py::test_services_answer_on_every_node_from_every_pod
Load balancers: network/test_load_balancers.py::test_a_load_balancer_answers_outside_and_moves_when_its_node_hangs
NetworkPolicy: network/test_network_policy.py::test_policies_are_enforced_on_one_node_and_across_nodes
DNS: transcripts/dns.md
IPv6 and dual stack: network/test_ipv6.py::test_pods_reach_pods_services_and_nodes
CNI plugins: network/test_other_cni.py::test_pods_on_a_third_party_cni_and_the_control_plane_reach_each_other
Shared networks: cluster/test_ci_jobs.py::test_the_node_reaches_the_host_at_its_gateway
Host firewalls: cluster/test_firewall.py::test_pods_have_a_network_beside_docker_and_ufw
Ingress: network/test_ingress.py::test_paths_and_default_backend
Gateway API 1.6: transcripts/gateway.md

# Autoscaling
Metrics APIs: autoscaling/test_pods.py::test_hpa_scales_on_prometheus_metrics_and_ignores_invalid_rules
HorizontalPodAutoscaler (HPA): autoscaling/test_pods.py::test_top_reports_usage_and_hpa_scales_on_cpu
VerticalPodAutoscaler (VPA): autoscaling/test_pods.py::test_vpa_recreates_pods_according_to_update_mode
Cluster autoscaler: autoscaling/test_nodes.py::test_pending_pods_trigger_scale_up
AWS, Google Cloud and Azure nodes: autoscaling/test_clouds.py::test_load_spike_launches_and_terminates_an_aws_instance
KEDA's ScaledObject and ScaledJob: autoscaling/test_pods.py::test_redis_queue_scales_workers_from_and_to_zero
metrics-server, prometheus-adapter and KEDA charts:
  autoscaling/test_charts.py::test_chart_replaces_the_metrics_server_until_uninstalled

# API server and etcd
CustomResourceDefinition (CRD): api/test_custom_resources.py::test_custom_resource_is_defaulted_validated_and_printed
StorageVersionMigration: cluster/test_versions.py::test_migration_encrypts_secrets_with_the_new_key
Admission and aggregation: api/test_webhooks_aggregation.py::test_admission_webhooks_mutate_and_deny
Server-side apply and all patch types: api/test_custom_resources.py::test_server_side_apply_tracks_field_ownership
Authentication: cluster/test_join.py::test_cluster_info_requires_a_bootstrap_token
Authorization: pods/test_configuration.py::test_view_role_cannot_read_secrets
API Priority and Fairness, ComponentStatus: transcripts/extending.md
Events: pods/test_storage.py::test_pod_events_report_unbound_and_missing_pvcs
Audit log: operating/monitoring.md
etcd v3 API: faults/test_histories.py::test_every_client_sees_one_order_of_writes
High availability: cluster/test_planes.py::test_the_first_machine_dies_under_load_and_nothing_is_lost
Metrics and health endpoints: cluster/test_monitoring.py::test_scrape_target_exposes_the_metrics_that_mixins_need

# Testing tools
pytest plugin and Python SDK: cluster/test_plugin.py::test_failure_is_explained_and_logs_are_kept_on_a_reused_cluster
jobs.run: api/test_client_jobs.py::test_files_go_in_and_come_back_after_a_failure
Templates: cluster/test_templates.py::test_copies_work_at_once_and_share_only_their_images
Operator framework: operators/test_generated_project.py::test_its_tests_pass
Fault injection: testing/faults.md
Pod faults: faults/test_pod_matrix.py::test_faults_hold
Volume faults: faults/test_volumes.py::test_faults_reach_exec_sessions_and_the_first_io_of_a_replacement
Clock skew: faults/test_pod_clocks.py::test_a_skew_reaches_running_executed_and_restarted_processes
HTTP faults: faults/test_http.py::test_faults_on_a_server_apply_through_its_service_and_heal
API faults: testing/faults.md
argosy check: faults/test_check.py::test_a_liveness_probe_that_needs_the_database_is_found_and_its_fix_is_tried
Checks of charts: faults/test_check_charts.py::test_a_production_chart_is_installed_patched_and_logged_into
Checks of changes: faults/test_check_charts.py::test_the_examples_second_version_breaks_the_first_and_cannot_be_rolled_back
Chaos tests: faults/test_chaos_test.py::test_redis_without_fsync_loses_writes_in_the_power_cut
Chaos Mesh: transcripts/chaos-mesh.md
argosy explore: faults/test_explore.py::test_a_correct_operator_on_a_fixed_port_has_no_findings
argosy simulate: ../unit/argosy/cli/test_simulate.py::test_a_comparison_fails_for_the_variant_that_breaks_an_assertion
argosy why: workloads/test_why.py::test_cause_evidence_and_next_command
argosy why --trace: pods/test_pod_facts.py::test_trace_needs_a_write_permission_and_then_names_the_field
Recordings and dashboard: faults/test_page.py::test_web_ui_shows_a_rollout_and_node_crash_live_and_recorded
API-only clusters, envtest: cluster/test_api_only.py::test_api_only_cluster_lifecycle_without_root
Rootless clusters: cluster/test_rootless.py::test_a_pod_serves_and_down_removes_the_files_of_its_user
Kubernetes versions: cluster/test_versions.py::test_components_work_without_the_apis_that_1_33_lacks
Hollow nodes: cluster/test_scale.py::test_hollow_nodes_are_as_documented
