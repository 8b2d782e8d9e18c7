# promtool test rules sahkar.rules.test.yml: that alerts come when they should, and else do not.
rule_files:
  - sahkar.rules.yml
evaluation_interval: 1m

tests:
  - name: A pool that fares well says nothing, also when one coordinator starts again.
    interval: 1m
    input_series:
      - {series: 'up{job="sahkar-coordinators",instance="a"}', values: '1x240'}
      - {series: 'up{job="sahkar-coordinators",instance="b"}', values: '1x100 0x5 1x140'}
      - {series: 'sahkar_coordinator_ready{job="sahkar-coordinators",instance="a"}', values: '1x240'}
      - {series: 'sahkar_coordinator_ready{job="sahkar-coordinators",instance="b"}', values: '1x100 _x5 1x140'}
      - {series: 'sahkar_model_holders{instance="a",model="m"}', values: '0x90 2x150'}
      - {series: 'sahkar_model_holders{instance="b",model="m"}', values: '0x90 2x10 _x5 0x5 2x150'}
      - {series: 'sahkar_disk_free_bytes{instance="a"}', values: '90e9x240'}
      - {series: 'sahkar_disk_free_bytes{instance="b"}', values: '80e9x240'}
      - {series: 'sahkar_certificate_expiry_timestamp_seconds{instance="a"}', values: '864000x240'}
      - {series: 'sahkar_workers_excluded{instance="a"}', values: '1x240'}
      - {series: 'sahkar_generations_ended_total{instance="a",outcome="finished"}', values: '0+60x240'}
      - {series: 'sahkar_generations_ended_total{instance="a",outcome="worker_lost"}', values: '0+2x240'}
      - {series: 'sahkar_generations_ended_total{instance="a",outcome="invalid_request"}', values: '0+60x240'}
      - {series: 'sahkar_generations_ended_total{instance="a",outcome="overloaded"}', values: '0+2x240'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"}) or vector(0)', eval_time: 1h, exp_samples: [{value: 0}]}
      - {expr: 'count(ALERTS{alertstate="firing"}) or vector(0)', eval_time: 109m, exp_samples: [{value: 0}]}
      - {expr: 'count(ALERTS{alertstate="firing"}) or vector(0)', eval_time: 4h, exp_samples: [{value: 0}]}

  - name: One of three coordinators is away, and then another one.
    interval: 1m
    input_series:
      - {series: 'up{job="sahkar-coordinators",instance="a"}', values: '1x90'}
      - {series: 'up{job="sahkar-coordinators",instance="b"}', values: '1x10 0x80'}
      - {series: 'up{job="sahkar-coordinators",instance="c"}', values: '1x50 0x40'}
      - {series: 'sahkar_coordinator_ready{job="sahkar-coordinators",instance="a"}', values: '1x50 0x40'}
    promql_expr_test:
      - {expr: 'count by (severity) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: []}
      - expr: count by (alertname, instance, severity) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="SahkarCoordinatorMissing",instance="b",severity="ticket"}', value: 1}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing",severity="page"})', eval_time: 55m,
         exp_samples: [{labels: '{alertname="SahkarNoLeader"}', value: 1}]}

  - name: Workers go, first the second holders, then the last.
    interval: 1m
    input_series:
      - {series: 'sahkar_coordinator_ready{instance="a"}', values: '1x400'}
      - {series: 'sahkar_model_holders{instance="a",model="m"}', values: '2x60 1x180 0x160'}
      - {series: 'sahkar_model_holders{instance="a",model="new"}', values: '0x400'}
    promql_expr_test:
      - {expr: 'count by (alertname, model) (ALERTS{alertstate="firing"})', eval_time: 150m, exp_samples: []}
      - {expr: 'count by (alertname, model) (ALERTS{alertstate="firing"})', eval_time: 200m,
         exp_samples: [{labels: '{alertname="SahkarOneHolder",model="m"}', value: 1}]}
      - {expr: 'count by (alertname, model) (ALERTS{alertstate="firing"})', eval_time: 300m,
         exp_samples: [{labels: '{alertname="SahkarModelDown",model="m"}', value: 1}]}

  - name: Answers fail, and requests are refused.
    interval: 1m
    input_series:
      - {series: 'sahkar_coordinator_ready{instance="a"}', values: '1x120'}
      - {series: 'sahkar_generations_ended_total{instance="a",outcome="finished"}', values: '0+60x120'}
      - {series: 'sahkar_generations_ended_total{instance="a",outcome="internal"}', values: '0+6x120'}
      - {series: 'sahkar_generations_ended_total{instance="a",outcome="worker_lost"}', values: '0+6x120'}
      - {series: 'sahkar_generations_ended_total{instance="a",outcome="overloaded"}', values: '0+6x120'}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m,
         exp_samples: [{labels: '{alertname="SahkarAnswersFail"}', value: 1}]}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="SahkarAnswersFail"}', value: 1}
          - {labels: '{alertname="SahkarTooFull"}', value: 1}

  - name: Disks fill, of three coordinators one and then two.
    interval: 1m
    input_series:
      - {series: 'sahkar_coordinator_ready{instance="a"}', values: '1x120'}
      - {series: 'sahkar_disk_free_bytes{instance="a"}', values: '90e9x120'}
      - {series: 'sahkar_disk_free_bytes{instance="b"}', values: '9e8x120'}
      - {series: 'sahkar_disk_free_bytes{instance="c"}', values: '6e9x60 9e8x60'}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 30m,
         exp_samples: [{labels: '{alertname="SahkarDiskFilling"}', value: 1}]}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing",severity="page"})', eval_time: 70m,
         exp_samples: [{labels: '{alertname="SahkarDisksFull"}', value: 1}]}

  - name: A certificate is not renewed, and a worker is excluded.
    interval: 1m
    input_series:
      - {series: 'sahkar_coordinator_ready{instance="a"}', values: '1x2000'}
      - {series: 'sahkar_certificate_expiry_timestamp_seconds{instance="a"}', values: '608400x2000'}
      - {series: 'sahkar_workers_excluded{instance="a"}', values: '0x180 1x1820'}
      - {series: 'sahkar_workers_disputed{instance="a"}', values: '0x170 1x9 0x1820'}
    alert_rule_test:
      - alertname: SahkarCertificateOld
        eval_time: 3h
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: The certificate of the coordinator at a is not renewed.
              description: >-
                In 6d 22h 0m 0s nobody will speak with it any more. Its log says why ('sahkar service show coordinator'
                on its machine). Usually no coordinator runs that has tls/authority.pem in its data folder: start the
                one that has, and run 'sahkar identity share-key'.
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 50m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing",alertname="SahkarWorkerExcluded"})', eval_time: 4h,
         exp_samples: [{labels: '{alertname="SahkarWorkerExcluded"}', value: 1}]}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing",alertname="SahkarWorkerExcluded"})', eval_time: 30h,
         exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing",alertname="SahkarWorkerDisputed"})', eval_time: 175m,
         exp_samples: [{labels: '{alertname="SahkarWorkerDisputed"}', value: 1}]}
