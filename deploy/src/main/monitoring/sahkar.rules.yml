# What an operator of a pool wants to be told. Severity "page": the pool does not answer, or soon will not, and does
# not mend itself: wake somebody. Severity "ticket": it goes on; look in the morning.
# HOST:PORT stands for any coordinator that runs; where the pool is encrypted, add --ca ca.pem.
groups:
  - name: sahkar
    rules:
      - alert: SahkarNoLeader
        expr: absent(sahkar_coordinator_ready == 1)
        for: 2m
        labels:
          severity: page
        annotations:
          summary: No coordinator knows a leader, so the pool takes no new requests.
          description: >-
            Start coordinators again until more than half of them run: 'sahkar service show coordinator' on each
            machine says how its own fares, 'sahkar coordinator status -c HOST:PORT' who leads. If more than half are
            lost for good, make a new first one from a backup with 'sahkar coordinator restore'. If all run, see whether
            they reach each other, and whether Prometheus reaches them.

      - alert: SahkarModelDown
        # Only one that was served lately: what is new may still be on its way to the workers.
        expr: |
          max by (model) (sahkar_model_holders) == 0
            and max by (model) (max_over_time(sahkar_model_holders[3d])) > 0
            unless max by (model) (sahkar_model_on_demand) == 1
        for: 10m
        labels:
          severity: page
        annotations:
          summary: Nobody can ask {{ reReplaceAll "@.*" "" $labels.model }}, since workers are missing.
          description: >-
            'sahkar models -c HOST:PORT' says which blocks nobody serves and how much memory is missing; 'sahkar status
            -c HOST:PORT' which workers are gone. Start those again, or others with 'sahkar worker'. If the model is not
            wanted any more, 'sahkar models withdraw' ends this.

      - alert: SahkarAnswersFail
        expr: |
          sum(rate(sahkar_generations_ended_total{outcome=~"internal|protocol|worker_lost"}[10m]))
            > 0.1 * sum(rate(sahkar_generations_ended_total[10m]))
            and sum(increase(sahkar_generations_ended_total{outcome=~"internal|protocol|worker_lost"}[10m])) > 5
        for: 5m
        labels:
          severity: page
        annotations:
          summary: More than one answer in ten fails, and not by its caller's fault.
          description: >-
            'sahkar status -c HOST:PORT' lists the last repairs, which workers were lost in them, and why. If one worker
            comes up again and again, keep it out with 'sahkar workers exclude NAME'; others take its blocks over.

      - alert: SahkarDisksFull
        # A coordinator ends when its disk is full. Of three, one may.
        expr: count(sahkar_disk_free_bytes < 1e9) >= count(sahkar_disk_free_bytes) / 2
        for: 5m
        labels:
          severity: page
        annotations:
          summary: Coordinators are about to end since their disks are full, and too few would be left.
          description: >-
            Make room on the disks that hold their data folders, but delete nothing in the folders themselves. One that
            has ended goes on where it stopped when it is started again; 'sahkar coordinator status -c HOST:PORT' shows
            who is left.

      - alert: SahkarCoordinatorMissing
        expr: up{job="sahkar-coordinators"} == 0 or sahkar_coordinator_ready == 0
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: The coordinator at {{ $labels.instance }} does not run, or does not reach the others.
          description: >-
            With three, the pool goes on, but not without another one. 'sahkar service show coordinator' on its machine
            says how it fares; start it again. If its disk is lost, take it out with 'sahkar coordinator remove ID' and
            let a new one join.

      - alert: SahkarDiskFilling
        expr: sahkar_disk_free_bytes < 5e9
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: The coordinator at {{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left.
          description: >-
            It ends when there is none, and loses nothing. Make room on the disk that holds its data folder, or move the
            folder while it is stopped; 'sahkar coordinator transfer' first hands over the lead.

      - alert: SahkarCertificateOld
        # They last 30 days and are renewed with 10 days left, or as soon as that works.
        expr: sahkar_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: The certificate of the coordinator at {{ $labels.instance }} is not renewed.
          description: >-
            In {{ $value | humanizeDuration }} nobody will speak with it any more. Its log says why ('sahkar service
            show coordinator' on its machine). Usually no coordinator runs that has tls/authority.pem in its data folder:
            start the one that has, and run 'sahkar identity share-key'.

      - alert: SahkarOneHolder
        expr: max by (model) (sahkar_model_holders) == 1
        for: 2h
        labels:
          severity: ticket
        annotations:
          summary: Some blocks of {{ reReplaceAll "@.*" "" $labels.model }} are served by one worker only.
          description: >-
            When that one goes, nobody can ask the model until others have fetched the blocks. 'sahkar status -c
            HOST:PORT' shows who holds what; another 'sahkar worker', or more memory for those that run, gives each block
            a second holder. Remove this rule for a pool that is meant to be that small.

      - alert: SahkarTooFull
        expr: |
          sum(rate(sahkar_generations_ended_total{outcome="overloaded"}[30m]))
            > 0.05 * sum(rate(sahkar_generations_ended_total[30m]))
        for: 30m
        labels:
          severity: ticket
        annotations:
          summary: More than one request in twenty is refused since every worker is full.
          description: >-
            'sahkar usage -c HOST:PORT' says who asks so much, 'sahkar status -c HOST:PORT' which workers are full. Ask
            for more workers, or set limits with 'sahkar policy set'.

      - alert: SahkarWorkerExcluded
        expr: max(sahkar_workers_excluded - min_over_time(sahkar_workers_excluded[1d])) > 0
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: A worker was excluded from the pool within the last day.
          description: >-
            'sahkar workers -c HOST:PORT' says which and why; mostly its memory or its graphics card is faulty. Tell its
            donor. A quarantined worker returns once it passes checks; any other needs 'sahkar workers readmit NAME'.

      - alert: SahkarWorkerDisputed
        expr: max(sahkar_workers_disputed) > 0
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: Two workers disagree about a layer's results, so responses may be wrong.
          description: >-
            'sahkar workers -c HOST:PORT' names them. Start a worker on another machine to settle it, or exclude the
            faulty one with 'sahkar workers exclude NAME'.
