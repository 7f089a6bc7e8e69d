"""Pairs of a result of pandas and the JSON that it must become."""

import pandas as pd


def run() -> list[tuple[object, object]]:
    sales = pd.DataFrame({"region": ["west", "east", "west"], "amount": [5, 20, 6]})
    totals = [{"region": "east", "amount": 20}, {"region": "west", "amount": 11}]
    months = pd.Series([1], index=pd.period_range("2026-01", periods=1, freq="M"))
    bins = sales.groupby(pd.cut(sales.amount, [0, 30]), observed=True).amount.count()
    return [
        (sales.groupby("region").sum(), totals),
        (sales.groupby("region").amount.sum(), totals),
        (sales.query("amount > 6"), totals[:1]),
        (sales.amount[sales.amount > 6], [20]),
        (sales[["amount"]].max(), [{"index": "amount", "value": 20}]),
        (pd.Series([7, 7]).value_counts(), [{"index": 7, "count": 2}]),
        (pd.Series({2026: 1}), [{"index": 2026, "value": 1}]),
        (months, [{"index": "2026-01", "value": 1}]),
        (bins, [{"amount": "(0, 30]", "amount_2": 3}]),
        (pd.DataFrame([[1, 2]], columns=["a", "a"]), [{"a": 1, "a_2": 2}]),
    ]
