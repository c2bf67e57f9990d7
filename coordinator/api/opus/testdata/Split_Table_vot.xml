<VOTABLE xmlns="http://www.ivoa.net/xml/VOTable/v1.3" version="1.3">
  <RESOURCE ID="Split_Table" name="Split_Table" type="meta" utype="voprov:ActivityDescription">
    <DESCRIPTION>Splits a table into its lines</DESCRIPTION>
    <PARAM name="version" value="1" arraysize="*" datatype="char"/>
    <PARAM name="executionDuration" value="600" datatype="int"/>
    <PARAM name="script" arraysize="*" datatype="char"
      value="split -l 1 -d $table part_&#10;echo $T $t $phase $obsids &gt; $summary&#10;"/>
    <GROUP name="InputParams">
      <PARAM ID="T" name="T" datatype="double" value="5800.0" unit="K"/>
      <PARAM ID="t" name="t" datatype="int" value="1">
        <VALUES><MIN value="1"/><MAX value="9"/></VALUES>
      </PARAM>
      <PARAM ID="phase" name="phase" datatype="char" arraysize="*" value="full" type="no_query">
        <VALUES><OPTION value="new"/><OPTION value="full"/></VALUES>
      </PARAM>
      <PARAM ID="upload" name="upload" datatype="char" arraysize="*" value="later"/>
    </GROUP>
    <GROUP name="Used">
      <GROUP name="table" utype="voprov:UsedDescription">
        <PARAM name="multiplicity" value="1" arraysize="*" datatype="char"/>
        <PARAM name="default" value="table.txt" arraysize="*" datatype="char"/>
        <PARAM name="url" value="file://$ID" arraysize="*" datatype="char"/>
      </GROUP>
      <GROUP name="obsids" utype="voprov:UsedDescription">
        <PARAM name="multiplicity" value="*" arraysize="*" datatype="char"/>
        <PARAM name="default" value="7" arraysize="*" datatype="char"/>
        <PARAM name="url" value="" arraysize="*" datatype="char"/>
      </GROUP>
    </GROUP>
    <GROUP name="Generated">
      <GROUP name="summary" utype="voprov:WasGeneratedBy">
        <PARAM name="default" value="summary.txt" arraysize="*" datatype="char"/>
        <PARAM name="content_type" value="text/plain" arraysize="*" datatype="char"/>
      </GROUP>
      <GROUP name="parts" utype="voprov:WasGeneratedBy">
        <PARAM name="default" value="part_*" arraysize="*" datatype="char"/>
        <PARAM name="content_type" value="text/plain" arraysize="*" datatype="char"/>
      </GROUP>
    </GROUP>
  </RESOURCE>
</VOTABLE>
