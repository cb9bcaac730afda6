# promtool test rules rules_days_test.yml
# These tests span days, so they evaluate the rules less often than those in rules_test.yml.
rule_files: [rules.yml]
evaluation_interval: 1h
tests:
  - name: VoteWaiting ends after three days, and returns with another vote
    interval: 1h
    input_series:
      - {series: 'lp2pnode_votes_waiting{instance="a:9471", job="lp2pnode", kind="organisation"}', values: '0 1x75 2x5'}
    promql_expr_test:
      - eval_time: 71h
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="VoteWaiting", instance="a:9471"}', value: 1}
      - eval_time: 75h
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 79h
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="VoteWaiting", instance="a:9471"}', value: 1}
