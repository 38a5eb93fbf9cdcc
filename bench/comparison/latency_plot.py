"""Draws latency against load as SVG. The same rows and the same matplotlib always give the same file."""

from collections.abc import Sequence
from typing import Any

import matplotlib
from matplotlib import ticker
from matplotlib.figure import Figure

from comparison.runs import Row, grouped, median

PERCENTILES = {"p50_us": "p50", "p99_us": "p99", "p999_us": "p99.9"}
BASELINE_STYLES = {"direct": {"color": "#777777", "linestyle": "--", "marker": "."},
                   "nutcracker": {"color": "#d55e00", "marker": "s"}}
VARIANT_COLOURS = ("#0072b2", "#009e73", "#cc79a7", "#56b4e9", "#e69f00", "#000000")
SETTINGS = {"svg.fonttype": "none", "svg.hashsalt": "kvferry", "font.size": 9, "axes.spines.top": False,
            "font.sans-serif": ["DejaVu Sans", "Helvetica", "Arial"], "axes.spines.right": False, "lines.markersize": 4}


def styles_of(rows: Sequence[Row]) -> dict[str, dict[str, str]]:
    variants = [name for name in grouped(rows, "system") if name not in BASELINE_STYLES]
    return {**BASELINE_STYLES, **{name: {"color": VARIANT_COLOURS[index % len(VARIANT_COLOURS)], "marker": "o"}
                                  for index, name in enumerate(variants)}}


def draw_panel(axes: Any, rows: Sequence[Row], column: str, styles: dict[str, dict[str, str]]) -> None:
    """The round trip is subtracted, so that all distances fit one scale."""
    for name, runs in grouped(rows, "system").items():
        points = sorted((load, max(1.0, median(cell, column) - cell[0]["distance_ms"] * 1000))
                        for load, cell in grouped(runs, "load_percent").items())
        axes.plot(*zip(*points), label=name, **styles[name])
    axes.set_yscale("log")
    axes.set_xticks(sorted(grouped(rows, "load_percent")))
    axes.grid(axis="y", color="#e4e4e4")


def label_latency_axis(axes: Any, title: str) -> None:
    low, high = axes.get_ylim()
    axes.set_ylim(low / 1.3, high * 1.3)
    axes.yaxis.set_major_locator(ticker.LogLocator(subs=(1, 2, 5) if high / low < 100 else (1,)))
    axes.yaxis.set_major_formatter(ticker.StrMethodFormatter("{x:,.0f}"))
    axes.yaxis.set_minor_locator(ticker.NullLocator())
    axes.set_ylabel(title)


def draw(rows: Sequence[Row], path: str) -> None:
    distances, styles = grouped(rows, "distance_ms"), styles_of(rows)
    with matplotlib.rc_context(SETTINGS):
        figure = Figure(figsize=(max(5.0, 1 + 2.4 * len(distances)), 6), layout="constrained")
        grid = figure.subplots(len(PERCENTILES), len(distances), sharex=True, sharey="row", squeeze=False)
        for panels, (column, title) in zip(grid, PERCENTILES.items()):
            for axes, at_distance in zip(panels, distances.values()):
                draw_panel(axes, at_distance, column, styles)
            label_latency_axis(panels[0], title)
        for axes, distance_ms in zip(grid[0], distances):
            axes.set_title(f"Backends {distance_ms:g} ms away" if distance_ms else "Backends on loopback", fontsize="medium")
        figure.supxlabel("Load, % of nutcracker's highest rate", fontsize="medium")
        figure.supylabel("Latency beyond the round trip, µs", fontsize="medium")
        figure.legend(*grid[0][0].get_legend_handles_labels(), loc="lower center", bbox_to_anchor=(0.5, 1), ncols=4,
                      frameon=False)
        figure.savefig(path, format="svg", bbox_inches="tight", metadata=dict.fromkeys(("Date", "Creator", "Format", "Type")))
