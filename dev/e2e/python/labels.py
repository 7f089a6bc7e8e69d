"""Pairs of a result of pandas and the JSON that it must become."""

import pandas as pd


def run() -> list[tuple[object, object]]:
    sales = pd.DataFrame({"region": ["west", "east", "west"], "amount": [5, 20, 6]})
    totals = [{"region": "east", "amount": 20}, {"region": "west", "amount": 11}]
    months = pd.Series([1], index=pd.period_range("2026-01", periods=1, freq="M"))
    bins = sales.groupby(pd.cut(sales.amount, [0, 30]), observed=True).amount.count()
    ranges = sales.groupby("region").agg({"amount": ["min", "max"]})
    return [
        (sales.groupby("region").sum(), totals),
        (sales.groupby("region").amount.sum(), totals),
        (sales.query("amount > 6"), [{"index": 1, **totals[0]}]),
        (sales.query("amount > 6").reset_index(drop=True), totals[:1]),
        (sales.amount, [5, 20, 6]),
        (pd.DataFrame({"sold": [5]}, index=[2026]), [{"index": 2026, "sold": 5}]),
        (pd.Series([5, 7], index=[1, 0], name="sold"), [{"index": 1, "sold": 5}, {"index": 0, "sold": 7}]),
        (ranges[:1], [{"region": "east", "amount_min": 20, "amount_max": 20}]),
        (ranges.reset_index()[:1], [{"region": "east", "amount_min": 20, "amount_max": 20}]),
        (ranges["amount", "max"][:1], [{"region": "east", "amount_max": 20}]),
        (sales[["amount"]].max(), [{"index": "amount", "value": 20}]),
        (pd.Series([7, 7]).value_counts(), [{"index": 7, "count": 2}]),
        (pd.Series({2026: 1}), [{"index": 2026, "value": 1}]),
        (months, [{"index": "2026-01", "value": 1}]),
        (bins, [{"amount": "(0, 30]", "amount_2": 3}]),
        (pd.DataFrame([[1, 2]], columns=["a", "a"]), [{"a": 1, "a_2": 2}]),
    ]
